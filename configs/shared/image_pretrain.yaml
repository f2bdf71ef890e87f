# Stage 1 of section 3.2: 300K steps of images at 256, 384 and 512. A backbone's file extends this.
stage: image_pretrain
steps: 300000
data:
  train: data/images/train     # the paper does not name its images
  held_out: data/images/held_out
  slots: 16                    # section 4.1: 16 GPUs, one slot each; fewer GPUs take several
  workers: 4
  buckets:                     # section 3.2 names the sizes; ours: counts of 1.05 megapixels each
    - {frames: 1, height: 256, width: 256, batch: 16}
    - {frames: 1, height: 384, width: 384, batch: 7}
    - {frames: 1, height: 512, width: 512, batch: 4}
held_out: {frames: 1, height: 256, width: 256}
objective:
  max_drop_ratio: 0.0          # an image has nothing to drop
  weight_rec: 10.0             # ours: see pvvae/vae/objective.py, where every weight says its source
  weight_lpips: 1.0            # SSVAE, VidTok, WF-VAE
  weight_kl: 1.0e-5            # SSVAE's 5e-4 on the sum, as a mean
discriminator: null            # ours: the GAN's step 5,000 counts in the video stage
optimizer: {lr: 5e-5, schedule: cosine, final_ratio: 0.1, warmup: 1000}  # section 4.1; warmup SSVAE
engine: {zero_stage: 2, precision: bf16}
loop: {min_checkpoint_minutes: 30, keep_older: 5}  # ours: 1,000 steps take under two minutes, and a checkpoint up to 15 GB
