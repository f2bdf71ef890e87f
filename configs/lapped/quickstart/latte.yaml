# Quickstart: a small Latte, trained long enough to learn the colours of the three videos.
extends: ../../box/stages/latte.yaml
run: runs/lapped_quickstart/cnn/latte
latents: runs/lapped_quickstart/cnn/latents
denoiser: {latent_channels: 64, num_classes: 3, depth: 2, width: 128, heads: 4}
steps: 120
batch: 8
optimizer: {lr: 4e-3, betas: [0.9, 0.99], warmup: 10}
engine: {ema_decay: 0.9}
