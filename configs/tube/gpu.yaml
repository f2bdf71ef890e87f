# A tube denoiser for one GPU, at 256 pixels. Never trained at this size: the rate and the sizes are scaled up from the CPU's.
# Run: pvvae train configs/tube/gpu.yaml latents=RUN
extends: cpu.yaml
run: runs/lapped/gpu_pipeline/denoiser
latents: runs/lapped/gpu_pipeline/latents
denoiser: {depth: 12, width: 768, mlp_ratio: 2.5, heads: 12, memory: 1024, warp: true, gaussian: true}
steps: 50000
batch: 64
slots: 8
validation_clips: 64
history: 0.5
history_groups: [1, 2]                       # an image, or five frames
loss: {min_time: 0.0, weight_motion: 1.0}
sampler: {steps: 30}
optimizer: {lr: 5e-4, warmup: 500}
engine: {zero_stage: 1, precision: bf16, ema_decay: 0.9999, ema_warmup: true}
loop: {evaluate_every: 2500, checkpoint_every: 2500, checkpoint_minutes: 30}
