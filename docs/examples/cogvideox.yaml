# CogVideoX's VAE from diffusers, narrow enough for a CPU.
# Run: pvvae train docs/examples/cogvideox.yaml data.train=DIR/train data.held_out=DIR/held_out
extends: [configs/tiny/shared/predictive.yaml, configs/tiny/discriminator/patchgan3d.yaml]
plugins: [cogvideox.py]
run: runs/examples/cogvideox
backbone: {name: diffusers_cogvideox, latent_channels: 16, widths: [8, 16, 16, 32], blocks: 1, norm_groups: 4}
optimizer: {name: muon, lr: 4e-3}
