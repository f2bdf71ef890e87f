# Stage 2 of the tiny studies. Numbers are ours, for speed, and chosen before the first run.
extends: backbone.yaml
stage: predictive
steps: 1200
data:
  slots: 1
  buckets: [{frames: 17, height: 32, width: 32, batch: 8}]
held_out: {clips: 32, frames: 17, height: 32, width: 32}
objective:
  max_drop_ratio: 1.0
  drop: batch
  lpips_net: alex              # VGG16 would cost several times the VAE on a CPU
  lpips_frames: 3
  weight_rec: 10.0
  weight_diff: 5.0             # more than Eq. 1: motion must show in so short a run
  weight_lpips: 0.25           # at full weight it keeps so short a run from learning colours
  weight_kl: 1.0e-4
discriminator: null            # the paper's GAN begins at step 5,000, where these runs are long over
optimizer: {lr: 1e-3, schedule: cosine, final_ratio: 0.1, warmup: 20}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 50, evaluate_every: 300, checkpoint_every: 300}
