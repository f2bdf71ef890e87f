# Our Transformer with spatial windows and a head without seams, at a size that trains on two CPU cores.
extends: ../../vit_plus/backbone.yaml
backbone: {spatial_window: 32, latent_channels: 32, width: 128, heads: 4, encoder_blocks: 2, decoder_blocks: 2, rope_base: 100}
