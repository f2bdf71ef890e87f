# For pvvae bench quality: the recipe of configs/own/cpu.yaml at t4 s16 c64, for about 30 CPU minutes.
extends: ../../own/cpu.yaml
run: runs/lapped/quality/vit
backbone: {patch: [4, 16, 16]}
steps: 3400
data:
  train: data/droid/train
  held_out: data/droid/held_out
  buckets: [{frames: 17, height: 64, width: 64, batch: 8}]
  min_scale: 0.7
held_out: {clips: 48, height: 64, width: 64}
objective: {max_drop_ratio: 0.0}
loop: {log_every: 100, evaluate_every: 2000, checkpoint_every: 2000}
