# A VAE on frozen V-JEPA 2, with the latents and the decoder of the paper's Transformer. It is not in the paper; see docs/tokenizers.md.
backbone:
  name: rae
  model: facebook/vjepa2-vitl-fpc64-256
  projector_width: 512       # VideoRAE's projector has 8 blocks of this width
  encoder_blocks: 8
  latent_channels: 64
  patch: [4, 16, 16]
  width: 2048
  heads: 16
  decoder_blocks: 12
  mlp_ratio: 4
  rope_base: 10000
  attention: full
  window: null
  attention_backend: auto
