# Superseded by configs/lapped/cpu/pipeline.yaml. Your videos, no GPU: stores their latents for configs/own/latte.yaml.
# It encodes with the bundled toy VAE, not with one that you trained.
# Run: pvvae train configs/own/latents.yaml
stage: extract_latents
run: runs/own/latents
vae: box:vit
train: data/mine/train
held_out: data/mine/held_out
frames: 17
height: 64
width: 64
clips_per_shard: 64
