# The lapped Transformer with the trunk of the paper's: t4 s16 c64, 12 + 12 blocks, 1.2B.
backbone:
  name: lapped_vit
  latent_channels: 64
  channels: [96, 256, 768]
  encoder_blocks: [2, 1, 12]
  decoder_blocks: [3, 2, 12]
  predictor_blocks: 8
  expansion: 1
  width: 2048
  heads: 16
  mlp_ratio: 4
  rope_base: 10000
  attention: block_causal
  window: null
  attention_backend: auto
