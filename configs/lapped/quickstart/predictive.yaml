# Quickstart: the CPU recipe for half a minute, on three packaged videos. A fourth is held out.
extends: ../cpu/cnn.yaml
run: runs/lapped_quickstart/cnn/predictive
init: runs/lapped_quickstart/cnn/image_pretrain
steps: 120
data:
  train: data/lapped_quickstart/train
  held_out: data/lapped_quickstart/held_out
  buckets: [{frames: 17, height: 64, width: 64, batch: 2}]
  min_scale: 0.4
  camera_motion: 0.5
held_out: {clips: 6, frames: 17, height: 128, width: 128}
optimizer: {warmup: 10}
engine: {zero_stage: 1}
loop: {log_every: 10, evaluate_every: 120, checkpoint_every: 120}
