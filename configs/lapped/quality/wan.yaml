# For pvvae bench quality: Wan2.2's layout at the size of the bundled lapped VAEs, for about 30 CPU minutes.
extends: cnn.yaml
run: runs/lapped/quality/wan
backbone:
  name: wan
  latent_channels: 64
  encoder_width: 8
  decoder_width: 8
  multipliers: [1, 2, 4, 4]
  blocks: 2
  time: [false, true, true]
  shortcuts: true
  patch: 2
steps: 1700
