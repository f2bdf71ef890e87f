# Wan's VAE from diffusers, narrow enough for a CPU.
# Run: pvvae train docs/examples/wan.yaml data.train=DIR/train data.held_out=DIR/held_out
extends: [configs/tiny/shared/predictive.yaml, configs/tiny/discriminator/patchgan3d.yaml]
plugins: [wan.py]
run: runs/examples/wan
backbone: {name: diffusers_wan, latent_channels: 16, width: 8, blocks: 1}
optimizer: {name: muon, lr: 4e-3}
