# Latents of box:lapped_cnn: the central square of each training clip.
stage: extract_latents
run: runs/box/lapped_cnn/latents
vae: runs/box/lapped_cnn/decoder_finetune
train: data/droid/train
held_out: data/droid/held_out
frames: 17
height: 64
width: 64
batch: 16
