# Image pretraining of box:balls: the paper's Transformer with latents of t4 s16 c8. Every number is ours.
extends: [../../vit/image_pretrain.yaml, shared.yaml]
run: runs/box_balls/images
steps: 100
data:
  buckets: [{frames: 1, height: 32, width: 32, batch: 32}]
optimizer: {lr: 8e-3}
