# Latte of the tiny studies: latents (16, 5, 4, 4) of five kinds of motion. Numbers are ours, for speed.
stage: latte
denoiser:
  name: latte
  latent_channels: 16
  num_classes: 5
  depth: 4
  width: 128
  heads: 4
  mlp_ratio: 4.0
  qk_norm: false
  mlp: gelu
  positions: sinusoids
  attention_backend: auto
steps: 1200
batch: 24
slots: 1
label_dropout: 0.1
validation_clips: 64
optimizer: {lr: 1e-3, schedule: constant, warmup: 20}
engine: {zero_stage: 0, precision: fp32, ema_decay: 0.99}
loop: {log_every: 50, evaluate_every: 400, checkpoint_every: 400}
