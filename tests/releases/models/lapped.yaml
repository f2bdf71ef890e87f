extends: short.yaml
run: runs/lapped
backbone:
  name: lapped_cnn
  latent_channels: 4
  channels: [4, 4, 4]
  encoder_blocks: [1, 0, 0]
  decoder_blocks: [1, 0, 0]
  predictor_blocks: 1
  expansion: 1
