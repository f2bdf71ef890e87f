# What these runs share: four steps without a GAN, on the clips of the release's project.
stage: predictive
steps: 4
data:
  train: data/clips/train
  slots: 1
  workers: 0
  buckets: [{frames: 9, height: 32, width: 32, batch: 1}]
held_out: {clips: 1, frames: 9, height: 32, width: 32}
objective: {weight_lpips: 0.0}
discriminator: null
optimizer: {lr: 1.0e-3, warmup: 1}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 1, evaluate_every: 4, checkpoint_every: 2, keep_last: 2}
