# box:balls_plus: the decoder of box:balls gets the head without seams. It keeps learning to predict. Every number is ours.
extends: [../../vit/decoder_finetune.yaml, ../balls/shared.yaml]
run: runs/box_plus/balls
init: box:balls
backbone: {head: cells}
steps: 8000
data:
  buckets: [{frames: 17, height: 32, width: 32, batch: 16}]
objective: {max_drop_ratio: 0.75, drop: sample, weight_predicted: 0.25}
optimizer: {lr: 3.5e-3, weight_decay: 0.02}
