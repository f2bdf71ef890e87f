# A Transformer on Wan2.1's latents, t4 s8 c16.
extends: ../vit/backbone.yaml
backbone: {latent_channels: 16, patch: [4, 8, 8], width: 768, heads: 6}
