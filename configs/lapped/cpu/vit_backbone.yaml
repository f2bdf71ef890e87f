# The lapped Transformer for CPUs.
backbone:
  name: lapped_vit
  latent_channels: 64
  channels: [32, 96, 128]
  encoder_blocks: [2, 1, 1]
  decoder_blocks: [2, 2, 1]
  predictor_blocks: 2
  expansion: 1
  width: 128
  heads: 4
  mlp_ratio: 2
  rope_base: 100
  attention: block_causal
  window: null
  attention_backend: auto
