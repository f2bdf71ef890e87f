# The paper's CNN on Wan2.2's latents, t4 s16 c48.
extends: ../../cnn/backbone.yaml
backbone: {latent_channels: 48, shortcut_channels: 32}
