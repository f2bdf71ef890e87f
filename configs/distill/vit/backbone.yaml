# The paper's Transformer, causal, on Wan2.2's latents, t4 s16 c48.
extends: ../../vit/backbone.yaml
backbone: {latent_channels: 48, attention: block_causal}
