# The size of box:fruit: clips of 48 pixels on CPUs, for a VAE that starts from box:vit_plus. Every number is ours.
kind: mini
gpu: cpu
slurm: {nodes: 1, cpus-per-task: 2, time: 0-12:00:00}
store: frames
text: {model: google/flan-t5-small, tokens: 32}
set:
  height: 48
  width: 48
  workers: 0
  frame_stride: &stride 4      # the fruit then turn by 70 degrees in a clip
  held_out: {height: 48, width: 48, clips: 16}
  data:
    slots: 1
    workers: 0
    frame_stride: *stride
    min_scale: 0.9
    buckets: [{frames: 17, height: 48, width: 48, batch: 8}]
  objective: {weight_lpips: 0.0, weight_gan: 0.0}   # AlexNet's LPIPS adds a fine pattern that does not turn
  optimizer: {name: muon, lr: 2e-3, weight_decay: 0.02, warmup: 30, schedule: cooldown, cooldown: 0.5}
  engine: {precision: fp32, activation_checkpointing: none}
  discriminator_engine: {zero_stage: 2, precision: fp32}
  loop: {log_every: 100, evaluate_every: 2000, checkpoint_every: 500}
  predictive: {steps: 20000, discriminator: null}
  decoder_finetune: {steps: 4000, discriminator: null}
  extract_latents: {clip_step: 1, flips: false, batch: 32}
  latte:
    steps: 40000
    batch: 16
    slots: 1
    times: logit_normal
    time_shift: 100
    denoiser: {depth: 6, width: 128, heads: 4, mlp_ratio: 2.0, mlp: swiglu, qk_norm: true, positions: sinusoids, target: clean}
    engine: {ema_decay: 0.999, ema_warmup: true}
    sampler: &sampler {method: midpoint, steps: 10}
  generate: {num: 256, sampler: *sampler}
  evaluate_reconstruction: {num: 128, fvd_side: 64}
  evaluate_generation: {num: 256, fvd_side: 64, steadiness: true}
