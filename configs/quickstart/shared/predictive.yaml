# Superseded by configs/lapped/quickstart/pipeline.yaml. Stage 2 on from the box: future groups dropped, as when the box was trained. Numbers are ours, for speed.
extends: image_pretrain.yaml
stage: predictive
steps: 32
data:
  buckets: [{frames: 17, height: 64, width: 64, batch: 4}]
  min_scale: 0.6
held_out: {clips: 4, frames: 17, height: 64, width: 64}
objective:
  max_drop_ratio: 1.0
  drop: batch
  lpips_frames: 2
  weight_diff: 1.0             # Eq. 1
optimizer: {lr: 2e-4, warmup: 5}
loop: {evaluate_every: 16, checkpoint_every: 16}
