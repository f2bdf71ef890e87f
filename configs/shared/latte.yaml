# Section 4.1: Latte without patchify (XL: section 4.3's 28 layers), rectified flow, 250K steps, batch 64, lr 1e-4.
extends: ../latte/denoiser.yaml
stage: latte
steps: 250000
batch: 64
slots: 16
label_dropout: 0.1             # Latte's public code
optimizer: {lr: 1e-4, schedule: constant, warmup: 0}
engine: {zero_stage: 1, precision: bf16, ema_decay: 0.9999}
loop: {min_checkpoint_minutes: 30, keep_older: 5}  # ours: 1,000 steps take a minute, and a checkpoint 11 GB
