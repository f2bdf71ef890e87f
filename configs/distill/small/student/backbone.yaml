# box:lapped_cnn with a shallow decoder.
backbone:
  name: lapped_cnn
  latent_channels: 64
  channels: [32, 96, 128]
  encoder_blocks: [2, 1, 0]
  decoder_blocks: [1, 1, 0]
  predictor_blocks: 2
  expansion: 1
