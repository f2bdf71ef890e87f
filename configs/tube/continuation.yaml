# A tube denoiser that continues videos, for a CPU. The numbers were chosen on validation clips.
# Run: pvvae train configs/tube/continuation.yaml latents=RUN
stage: latte
run: runs/tube/continuation
latents: runs/lapped/cpu/latents             # better many crops with camera motion, as in ../box/lapped/generator_latents.yaml
denoiser:
  name: tube
  num_classes: 0
  depth: 3
  width: 160
  mlp_ratio: 2
  heads: 0
  memory: 0
  memory_terms: 4
  warp: true
  gaussian: true
  attention_backend: auto
steps: 1500
batch: 24
slots: 1
label_dropout: 0.0
history: 1.0
history_groups: [2, 2, 2, 2, 2, 2, 2, 1]     # five frames; sometimes an image
channel_weighting: 0.7
times: logit_normal
time_shift: 320                              # a shift of 4 at 17 x 64 x 64
sampler: {steps: 10, time_shift: 320, temperature: 0.3}
optimizer: {lr: 2e-3, betas: [0.9, 0.99], weight_decay: 0.05, schedule: cosine, final_ratio: 0.02, warmup: 40}
engine: {zero_stage: 0, precision: fp32, ema_decay: 0.998, ema_warmup: true}
loop: {log_every: 100, evaluate_every: 1000, checkpoint_every: 1000}
