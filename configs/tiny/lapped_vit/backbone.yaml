# The lapped Transformer at the smallest size that has every kind of block, for tests.
backbone:
  name: lapped_vit
  latent_channels: 32
  channels: [12, 24, 48]
  encoder_blocks: [1, 1, 1]
  decoder_blocks: [1, 1, 1]
  predictor_blocks: 1
  expansion: 1
  width: 64
  heads: 2
  mlp_ratio: 2
  rope_base: 10000
  attention: block_causal
  window: 2
  attention_backend: auto
