# Quickstart: latents of the training clips.
stage: extract_latents
run: runs/lapped_quickstart/cnn/latents
vae: runs/lapped_quickstart/cnn/decoder_finetune
train: data/lapped_quickstart/train
frames: 17
height: 64
width: 64
