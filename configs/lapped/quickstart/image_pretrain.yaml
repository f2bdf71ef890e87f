# Quickstart: fits the initial weights to the data, then takes a few steps on single frames.
extends: predictive.yaml
stage: image_pretrain
run: runs/lapped_quickstart/cnn/image_pretrain
init: null
steps: 20
data: {slots: 1, buckets: [{frames: 1, height: 96, width: 96, batch: 4}]}
held_out: {frames: 1}
objective: {max_drop_ratio: 0.0, drop: batch, weight_predicted: null}
optimizer: {lr: 6e-4, warmup: 5}
