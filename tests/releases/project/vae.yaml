# What the VAE runs share: a GAN, two slots and ZeRO 2.
stage: predictive
steps: 6
data:
  train: data/clips/train
  held_out: data/clips/held_out
  slots: 2
  workers: 0
  buckets: [{frames: 9, height: 32, width: 32, batch: 1}]
held_out: {clips: 1, frames: 9, height: 32, width: 32}
objective: {drop: batch, max_drop_ratio: 1.0, weight_lpips: 0.0, gan_start: 0}
discriminator: {name: patchgan3d, channels: 2, layers: 1}
optimizer: {lr: 1.0e-3, warmup: 1}
discriminator_optimizer: {lr: 1.0e-3, warmup: 1}
engine: {zero_stage: 2, precision: fp32}
discriminator_engine: {zero_stage: 2, precision: fp32}
loop: {log_every: 1, evaluate_every: 6, checkpoint_every: 2, keep_last: 3}
