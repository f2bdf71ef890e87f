# Superseded by configs/lapped/cpu/pipeline.yaml. Your videos, no GPU: trains a small diffusion model on the latents of configs/own/latents.yaml.
# Run: pvvae train configs/own/latte.yaml
# Then: pvvae sample --run runs/own/latte --num 8
# The numbers are ours, for two CPU cores.
stage: latte
run: runs/own/latte
denoiser: {like: box:vit_latte, num_classes: 0}   # folders of VIDEOS as classes: their number
latents: runs/own/latents
steps: 600
batch: 16
slots: 1
validation_clips: 8
optimizer: {lr: 1e-3, schedule: cosine, final_ratio: 0.02, warmup: 50}
engine: {zero_stage: 0, precision: fp32, ema_decay: 0.99}
loop: {log_every: 20, evaluate_every: 200, checkpoint_every: 200}
