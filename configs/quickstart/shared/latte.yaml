# Superseded by configs/lapped/quickstart/pipeline.yaml. Latte on from the box, whose VAE has changed since: it learns the new latents of the clips that it knows.
# Numbers are ours, for speed.
stage: latte
steps: 16
batch: 8
slots: 2
label_dropout: 0.1
validation_clips: 16
optimizer: {lr: 3e-4, schedule: constant, warmup: 10}
engine: {zero_stage: 2, precision: fp32, ema_decay: 0.98}
loop: {log_every: 4, evaluate_every: 8, checkpoint_every: 16}
