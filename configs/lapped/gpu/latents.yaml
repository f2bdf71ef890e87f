# Latents for the denoiser of pipeline.yaml.
stage: extract_latents
run: runs/lapped/gpu_pipeline/latents
vae: runs/lapped/gpu_pipeline/vae
train: data/mine/train
held_out: data/mine/held_out
frames: 17
height: 256
width: 256
workers: 4
