# The CNN of size=mini, with the layout that won on validation clips (../cnn-layout/README.md).
backbone:
  name: cnn
  encoder_channels: [8, 16, 32, 32]
  decoder_channels: [8, 4, 16, 64]
  encoder_blocks: [0, 0, 0, 0]
  decoder_blocks: [0, 0, 0, 0]
  encoder_attentions: 0
  decoder_attentions: 0
