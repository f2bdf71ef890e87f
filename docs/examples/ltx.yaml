# LTX-Video's VAE from diffusers, narrow enough for a CPU.
# Run: pvvae train docs/examples/ltx.yaml data.train=DIR/train data.held_out=DIR/held_out
extends: [configs/tiny/shared/predictive.yaml, configs/tiny/discriminator/patchgan3d.yaml]
plugins: [ltx.py]
run: runs/examples/ltx
backbone: {name: diffusers_ltx, latent_channels: 32, widths: [32, 32, 64], blocks: 1}
optimizer: {name: muon, lr: 4e-3}
