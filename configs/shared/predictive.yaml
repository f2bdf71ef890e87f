# Stage 2 of section 3.2: 50K steps of video at 256 and 512, future groups dropped.
stage: predictive
steps: 50000
pad: learnable                 # Table 6
data:
  train: data/kinetics400/train  # ours: the paper does not name the videos that its VAE learns from
  held_out: data/kinetics400/held_out
  slots: 16
  workers: 4
  buckets:                     # section 3.2 names the sizes; ours: counts of 4.46 megapixels each
    - {frames: 17, height: 256, width: 256, batch: 4}
    - {frames: 17, height: 512, width: 512, batch: 1}
held_out: {frames: 17, height: 256, width: 256}
objective:
  max_drop_ratio: 1.0          # section 4.1, Table 5
  drop: batch                  # ours: saves the encoder 2 of 5 groups on average
  weight_rec: 10.0             # ours: see pvvae/vae/objective.py, where every weight says its source
  weight_diff: 1.0             # Eq. 1
  weight_lpips: 1.0            # SSVAE, VidTok, WF-VAE
  weight_gan: 0.1              # ours; other projects cap the adaptive scale far lower, so their weights do not compare
  gan_start: 5000              # section 3.2; ours: counted in this stage
  weight_kl: 1.0e-5            # SSVAE's 5e-4 on the sum, as a mean
optimizer: {lr: 5e-5, schedule: cosine, final_ratio: 0.1, warmup: 1000}  # section 4.1; warmup SSVAE
discriminator_optimizer: {lr: 5e-5, schedule: cosine, final_ratio: 0.1, warmup: 1000}  # ours: the same
engine: {zero_stage: 2, precision: bf16}
loop: {min_checkpoint_minutes: 30, keep_older: 3}  # ours: 1,000 steps take five minutes or less
