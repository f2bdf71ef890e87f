# A tube denoiser that generates from noise, for a CPU. In minutes it memorises a few dozen clips of 128 pixels.
# Run: pvvae train configs/tube/cpu.yaml latents=RUN
stage: latte
run: runs/lapped/cpu/denoiser
latents: runs/lapped/cpu/latents
denoiser:
  name: tube
  num_classes: 0
  depth: 1
  width: 160
  mlp_ratio: 1
  heads: 0
  memory: 192
  memory_terms: 8                            # the cells of a side
  warp: false
  gaussian: false
  attention_backend: auto
steps: 2400
batch: 16
slots: 1
label_dropout: 0.1
validation_clips: 8
channel_weighting: 0.5
loss: {min_time: 0.5, weight_motion: 4.0}
times: logit_normal
time_shift: 1280                             # a shift of 4 at 17 x 128 x 128; at 16, samples are the mean of a scene
sampler: {steps: 20, time_shift: 1280}
optimizer: {lr: 4e-3, betas: [0.9, 0.99], weight_decay: 0.01, schedule: cosine, final_ratio: 0.02, warmup: 40}
engine: {zero_stage: 0, precision: fp32, ema_decay: null}
loop: {log_every: 100, evaluate_every: 1000, checkpoint_every: 1000}
