# Your videos, no GPU: a small CNN VAE that ends above the PCA baseline, in minutes on two cores.
# Run: pvvae train configs/lapped/cpu/cnn.yaml
stage: predictive
run: runs/lapped/cpu/cnn
backbone:
  name: lapped_cnn
  latent_channels: 64
  channels: [32, 96, 128]
  encoder_blocks: [2, 1, 0]
  decoder_blocks: [2, 1, 1]
  predictor_blocks: 3
  expansion: 1
steps: 700
data:
  train: data/mine/train
  held_out: data/mine/held_out
  slots: 1
  buckets:
    - {frames: 17, height: 64, width: 64, batch: 4}
  min_scale: 0.7
  camera_motion: 0.2
held_out: {clips: 64, frames: 17, height: 64, width: 64}
objective:
  max_drop_ratio: 1.0
  drop: sample
  weight_predicted: 0.1
  weight_lpips: 0.0
discriminator: null
optimizer: {lr: 1.2e-2, betas: [0.9, 0.99], schedule: cosine, final_ratio: 0.01, warmup: 50}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 100, evaluate_every: 500, checkpoint_every: 500}
