# The latents of tools/prompted_shapes.py, which sets the folders.
stage: extract_latents
vae: box:vit
frames: 9
height: 32
width: 32
flips: false
