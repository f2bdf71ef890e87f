# The lapped CNN at the smallest size that has every kind of block, for tests.
backbone:
  name: lapped_cnn
  latent_channels: 32
  channels: [12, 24, 48]
  encoder_blocks: [1, 1, 1]
  decoder_blocks: [1, 1, 1]
  predictor_blocks: 1
  expansion: 1
