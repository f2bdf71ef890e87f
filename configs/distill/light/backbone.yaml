# A light Transformer for a 24 GB GPU on Wan2.2's latents, t4 s16 c48.
extends: ../vit/backbone.yaml
backbone: {width: 1024, heads: 8, encoder_blocks: 8, decoder_blocks: 8}
