# For pvvae bench quality: the lapped CNN for a tenth of the rivals' time.
extends: ../cpu/cnn.yaml
run: runs/lapped/quality/lapped_cnn
steps: 260
data:
  train: data/droid/train
  held_out: data/droid/held_out
  slots: 1
  buckets: [{frames: 17, height: 64, width: 64, batch: 4}]
held_out: {clips: 48}
