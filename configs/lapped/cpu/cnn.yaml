# Your videos, no GPU: a CNN VAE of 0.7M parameters that ends above the PCA baseline, in minutes on two cores.
# Run: pvvae train configs/lapped/cpu/cnn.yaml --processes 2
# The hyperparameters were chosen on validation clips. More steps give a better VAE.
stage: predictive
run: runs/lapped/cpu/cnn/predictive
backbone:
  name: lapped_cnn
  latent_channels: 64
  channels: [32, 96, 128]
  encoder_blocks: [2, 1, 0]      # blocks at the finest level gain the most in a short run
  decoder_blocks: [2, 2, 1]
  predictor_blocks: 2
  expansion: 1
steps: 1200
data:
  train: data/mine/train
  held_out: data/mine/held_out
  slots: 2                       # micro-batches per step
  buckets:                       # clip shapes, of about equal cost per micro-batch
    - {frames: 17, height: 64, width: 64, batch: 2, weight: 4}
    - {frames: 17, height: 80, width: 112, batch: 1}
    - {frames: 17, height: 96, width: 80, batch: 1}
  min_scale: 0.7
  camera_motion: 0.2
held_out: {clips: 32, frames: 17, height: 64, width: 64}
objective:
  max_drop_ratio: 1.0            # as in the paper: up to all groups but the first are withheld
  drop: slot                     # each micro-batch draws its own number of withheld groups
  weight_predicted: 0.5          # weight of withheld frames: higher predicts better but reconstructs worse
  weight_rec: 1.0
  weight_diff: 3.0
  pixel_losses: {log: {name: log_error}}   # follows PSNR more closely than the MSE does
  weight_lpips: 0.0              # LPIPS would take more compute than the VAE itself
discriminator: null
optimizer: {lr: 3e-3, betas: [0.9, 0.99], schedule: cosine, final_ratio: 0.01, warmup: 50}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 100, evaluate_every: 500, checkpoint_every: 500}
