# Two layouts from scratch on equal steps and data: nothing dropped, squared error alone, no GAN.
# Numbers are ours, for speed; chosen before the first run.
stage: predictive
steps: 200
data:
  train: data/quickstart/train
  held_out: data/quickstart/held_out
  slots: 1
  buckets:                     # equal pixels in each
    - {frames: 17, height: 48, width: 48, batch: 2}
    - {frames: 17, height: 32, width: 32, batch: 4}
held_out: {clips: 11, frames: 17, height: 64, width: 64}
objective:
  max_drop_ratio: 0.0
  weight_rec: 10.0
  weight_lpips: 0.0            # what is compared is PSNR
  weight_kl: 1.0e-5
discriminator: null
optimizer: {lr: 5e-4, schedule: cosine, final_ratio: 0.1, warmup: 10}  # of the tiny image stage
engine: {zero_stage: 2, precision: fp32}
loop: {log_every: 10, evaluate_every: 50, checkpoint_every: 50}
