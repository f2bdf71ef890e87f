# The latents on which the generator of box:balls trains.
stage: extract_latents
run: runs/box_balls/latents
vae: runs/box_balls/vae
train: data/balls_17x32/train
held_out: data/balls_17x32/held_out
frames: 17
height: 32
width: 32
flips: false
min_scale: 1.0
batch: 64
workers: 0
