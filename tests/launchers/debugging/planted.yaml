stage: predictive
plugins: [planted.py]
run: runs/planted
steps: 40
backbone: {name: planted_fault, latent_channels: 8}
data:
  train: data/none
  slots: 2
  buckets: [{frames: 9, height: 16, width: 16, batch: 2}]
held_out: {frames: 9, height: 16, width: 16}
objective: {weight_lpips: 0.0}
discriminator: null
optimizer: {lr: 3e-3, warmup: 0}
engine: {zero_stage: 2, precision: fp32}
loop: {log_every: 2, evaluate_every: 100, checkpoint_every: 2, max_skips: 2, max_rollbacks: 1}
