# For pvvae bench quality: the recipe of box:cnn at t4 s16 c64, for about 30 CPU minutes.
# Like the other rivals it has neither prediction nor LPIPS, which favours its PSNR.
extends: ../../box/stages/cnn.yaml
run: runs/lapped/quality/cnn
backbone: {latent_channels: 64, encoder_channels: [16, 16, 32, 64, 128]}
steps: 1450
data:
  train: data/droid/train
  held_out: data/droid/held_out
  buckets: [{frames: 17, height: 64, width: 64, batch: 2}]
  min_scale: 0.7
held_out: {clips: 48}
objective: {max_drop_ratio: 0.0, weight_lpips: 0.0}
loop: {log_every: 100, evaluate_every: 2000, checkpoint_every: 2000}
