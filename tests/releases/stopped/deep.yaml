# The second network of the comparison.
backbone: {name: vit, latent_channels: 2, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 2}
