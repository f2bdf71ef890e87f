extends: short.yaml
run: runs/wan
steps: 1
backbone:
  name: wan
  latent_channels: 4
  encoder_width: 1
  decoder_width: 1
  multipliers: [1, 2, 4, 4]
  blocks: 2
  time: [false, true, true]
  shortcuts: false
  patch: 1
