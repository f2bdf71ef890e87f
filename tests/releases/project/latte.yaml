extends: configs/tiny/shared/latte.yaml
run: runs/latte
latents: runs/latents
denoiser: {latent_channels: 4, num_classes: 2, depth: 2, width: 8, heads: 1}
steps: 6
batch: 2
validation_clips: 1
optimizer: {warmup: 1}
loop: {log_every: 1, evaluate_every: 6, checkpoint_every: 2, keep_last: 3}
