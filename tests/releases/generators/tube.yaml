# A tube denoiser with every optional part, on the latents of the release's project.
stage: latte
run: runs/tube
latents: runs/latents
denoiser:
  name: tube
  num_classes: 2
  depth: 1
  width: 8
  mlp_ratio: 1
  heads: 1
  memory: 0
  memory_terms: 2
  warp: true
  gaussian: true
  attention_backend: auto
steps: 4
batch: 2
slots: 1
validation_clips: 1
history: 0.5
history_groups: [1, 2]
channel_weighting: 0.5
sampler: {steps: 2, temperature: 0.5}
optimizer: {lr: 1.0e-2, warmup: 1}
engine: {zero_stage: 0, precision: fp32, ema_decay: 0.5}
loop: {log_every: 1, evaluate_every: 4, checkpoint_every: 2, keep_last: 2}
