# Predictive training of box:balls. Its decoder is not fine-tuned afterwards, so that it can still predict.
extends: [../../vit/predictive.yaml, shared.yaml]
run: runs/box_balls/vae
init: runs/box_balls/images
steps: 5000
data:
  buckets: [{frames: 17, height: 32, width: 32, batch: 32}]
objective: {max_drop_ratio: 0.75, drop: sample}   # one frame does not show the velocity, so at least five are observed
optimizer: {lr: 3.5e-3, weight_decay: 0.02}
