extends: [configs/tiny/vit/backbone.yaml, vae.yaml]
run: runs/vit
backbone: {latent_channels: 4, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
