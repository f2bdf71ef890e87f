# The last stage of box:balls_plus, which gives more weight to reconstruction. Every number is ours.
extends: balls.yaml
run: runs/box_plus/balls_sharper
init: runs/box_plus/balls
seed: 1
steps: 2000
objective: {weight_predicted: 0.05, weight_diff: 0.0}
optimizer: {lr: 1.2e-3, cooldown: 0.9}
