# The latents of tools/prompted_shapes.py, which sets the folders. At 32 pixels this VAE loses half of the shapes.
stage: extract_latents
vae: box:vit
frames: 17
height: 64
width: 64
