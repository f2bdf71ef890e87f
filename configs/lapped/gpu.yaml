# Your videos on one GPU: a lapped CNN at 256 pixels. Never trained: its size and learning rate lie between the CPU recipe's and the paper-size one's.
# Run: pvvae data prepare VIDEOS data/mine; pvvae train configs/lapped/gpu.yaml
extends: [cnn/predictive.yaml, ../own/data.yaml]
run: runs/lapped/gpu
backbone: {channels: [96, 256, 512], encoder_blocks: [3, 3, 3], decoder_blocks: [5, 5, 4], predictor_blocks: 6}
data:
  buckets:
    - {frames: 17, height: 256, width: 256, batch: 1, weight: 2}
    - {frames: 17, height: 144, width: 256, batch: 2}
    - {frames: 17, height: 256, width: 144, batch: 2}
  min_scale: 0.5
  camera_motion: 0.2
# drop: sample draws the number of withheld groups per clip, so every step mixes reconstruction and prediction.
# It is untested for this recipe. The one comparison, on a toy network, gave an 18% higher gFVD than drop: batch (configs/studies/tiny/drop.yaml; its outcomes are no longer stored).
objective: {drop: sample, lpips_frames: 4, gan_start: 15000}
optimizer: {lr: 6e-4, warmup: 500}
