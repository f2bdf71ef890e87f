# Superseded by configs/lapped/cpu/cnn.yaml. Your videos, no GPU: fine-tunes a small Transformer VAE that comes with the project, 2.6M parameters, in 10 minutes on two cores.
# Run: pvvae data prepare VIDEOS data/mine; pvvae train configs/own/box.yaml
# The numbers are ours, for two CPU cores.
stage: predictive
run: runs/own/box
backbone: {like: box:vit}
init: box:vit
steps: 400
data:
  train: data/mine/train
  held_out: data/mine/held_out
  slots: 1
  buckets:                     # small crops are fast, whole pictures are what it will be used for
    - {frames: 17, height: 64, width: 64, batch: 4}
    - {frames: 17, height: 128, width: 128, batch: 1}
    - {frames: 17, height: 256, width: 256, batch: 1, weight: 0.4}   # gains 1 dB of PSNR on whole pictures
  min_scale: 0.25              # also crops at the videos' own resolution, not only from downscaled pictures
held_out: {clips: 4, frames: 17, height: 256, width: 256}
objective:
  max_drop_ratio: 0.5
  drop: batch
  lpips_net: alex              # VGG16 would cost several times the VAE on a CPU
  lpips_frames: 2
  weight_rec: 10.0
  weight_diff: 1.0
  weight_lpips: 0.1
  weight_kl: 5.0e-5
discriminator: null
optimizer: {lr: 5e-4, schedule: cosine, final_ratio: 0.05, warmup: 20}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 10, evaluate_every: 200, checkpoint_every: 100}
