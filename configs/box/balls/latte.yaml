# The generator of box:balls: a small Latte that predicts the clean latents. Every number is ours.
extends: [../../shared/latte.yaml]
run: runs/box_balls/latte
latents: runs/box_balls/latents
steps: 6000
batch: 48
slots: 1
times: logit_normal
time_shift: 40
denoiser: {latent_channels: 8, num_classes: null, depth: 6, width: 96, heads: 3, mlp_ratio: 2.0, positions: sinusoids, target: clean}
optimizer: {name: muon, lr: 6e-3, warmup: 30, schedule: cooldown, cooldown: 0.5}
engine: {precision: fp32, activation_checkpointing: none, ema_decay: 0.99, ema_warmup: true}
loop: {log_every: 100, evaluate_every: 1000, checkpoint_every: 500, min_checkpoint_minutes: null}
sampler: &sampler {method: midpoint, steps: 16}
early: {num: 128, batch: 32, real: data/balls_17x32/held_out, fvd: false, sampler: *sampler}
