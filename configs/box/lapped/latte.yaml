# A small unconditional Latte on those latents. At this length its samples are blobs, so it is not bundled.
extends: ../stages/latte.yaml
run: runs/box/lapped_cnn/latte
latents: runs/box/lapped_cnn/latents
denoiser: {latent_channels: 64, num_classes: 0, depth: 4, width: 128, heads: 4}
steps: 2000
batch: 12
label_dropout: 0.0
history: 0.3
optimizer: {lr: 2e-3, betas: [0.9, 0.99]}
engine: {ema_decay: 0.99}
loop: {log_every: 100}
