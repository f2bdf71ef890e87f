stage: extract_latents
run: runs/latents
vae: runs/finished
train: data/clips/train
held_out: data/clips/held_out
frames: 9
height: 16
width: 16
