# Quickstart: latents of the training clips at 128 pixels, for the tube denoiser.
extends: extract_latents.yaml
run: runs/lapped_quickstart/cnn/denoiser_latents
height: 128
width: 128
