# The numbers of blocks come from a shipped config that differs between releases.
extends: [configs/cnn/backbone.yaml, vae.yaml]
run: runs/cnn
backbone:
  latent_channels: 2
  encoder_channels: [4, 4, 4, 4, 4]
  decoder_channels: [4, 4, 4, 4, 4]
  head_dim: 4
