# The Transformer with attention in spatial windows and a head without seams. It is our design, and not the paper's; see docs/transformer.md.
backbone:
  name: vit_plus
  spatial_window: 256        # the smaller of the training crops
  latent_channels: 64
  patch: [4, 16, 16]
  width: 2048
  heads: 16
  encoder_blocks: 12
  decoder_blocks: 12
  mlp_ratio: 4
  rope_base: 10000
  attention: full
  window: null
  attention_backend: auto
