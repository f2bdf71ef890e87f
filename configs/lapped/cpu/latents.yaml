# Latents for the denoiser of pipeline.yaml: only as many clips as a CPU can train on in minutes.
stage: extract_latents
run: runs/lapped/cpu/latents
vae: runs/lapped/cpu/vae
train: data/lapped_cpu/train
held_out: data/lapped_cpu/held_out
frames: 17
height: 128
width: 128
num: 48
