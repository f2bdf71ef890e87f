# Stage 1 of the tiny studies: single frames of the scenes. Numbers are ours, for speed.
extends: backbone.yaml
stage: image_pretrain
steps: 500
data:
  slots: 1
  buckets: [{frames: 1, height: 32, width: 32, batch: 64}]
held_out: {clips: 32, frames: 1, height: 32, width: 32}
objective: {max_drop_ratio: 0.0, weight_rec: 10.0, weight_lpips: 0.0, weight_kl: 1.0e-4}
discriminator: null
optimizer: {lr: 1e-3, schedule: cosine, final_ratio: 0.1, warmup: 20}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 50, evaluate_every: 250, checkpoint_every: 250}
