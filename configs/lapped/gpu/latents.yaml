# Latents for the denoiser of pipeline.yaml.
stage: extract_latents
run: runs/lapped/gpu_pipeline/latents
vae: runs/lapped/gpu_pipeline/vae
train: data/mine_512/train
held_out: data/mine_512/held_out
frames: 17
height: 256
width: 256
workers: 4
