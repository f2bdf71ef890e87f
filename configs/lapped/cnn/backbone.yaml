# The lapped CNN at the size of the paper's CNN: t4 s16 c64.
backbone:
  name: lapped_cnn
  latent_channels: 64
  channels: [192, 768, 1536]
  encoder_blocks: [4, 6, 8]
  decoder_blocks: [6, 8, 12]
  predictor_blocks: 8
  expansion: 2
