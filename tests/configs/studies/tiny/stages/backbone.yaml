# A Transformer of 2.5M parameters with patches of 8 pixels, not 16, so that 32 x 32 pixels keep detail that
# I3D sees, and block-causal, as the paper's CNN is. A step takes a fraction of tiny cnn's.
backbone:
  name: vit
  latent_channels: 16
  patch: [4, 8, 8]
  width: 192
  heads: 3
  encoder_blocks: 2
  decoder_blocks: 3
  mlp_ratio: 4
  rope_base: 10000
  attention: block_causal
  window: null
  attention_backend: auto
