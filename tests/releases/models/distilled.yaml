# A Transformer decoder behind the encoder of the Wan VAE in one file.
extends: [configs/tiny/vit/backbone.yaml, short.yaml]
stage: decoder_finetune
run: runs/distilled
teacher: exports/wan.safetensors
backbone: {latent_channels: 4, patch: [4, 8, 8], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
