# box:lapped_cnn_latte: continues a video from its first frames. It is too small to generate such video from noise alone.
extends: ../stages/latte.yaml
run: runs/box/lapped_cnn/latte
latents: runs/box/lapped_cnn/latents
denoiser: {latent_channels: 64, num_classes: 0, depth: 4, width: 128, heads: 4, mlp_ratio: 2.0, positions: rope}
steps: 3500
batch: 12
label_dropout: 0.0
history: 1.0
time_shift: 1280
optimizer: {lr: 3e-3, betas: [0.9, 0.99]}
engine: {ema_decay: 0.99}
loop: {log_every: 100, evaluate_every: 1000}
