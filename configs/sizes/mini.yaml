# size=mini: the paper's pipeline in miniature, in about 30 minutes on two CPU cores. Every number is ours.
# Latents are t4 s8 c16, which keeps the paper's 48-fold compression and gives a frame of 32 pixels 4 x 4 cells.
# The VAE trains from random weights, and learns to predict synthetic camera motion; camera_motion=0 leaves that out.
kind: mini
gpu: cpu
slurm: {nodes: 1, cpus-per-task: 2, time: 0-02:00:00}
store: frames
camera_motion: 1.0
text: {model: google/flan-t5-small, tokens: 32}
networks:
  cnn:                         # fewer steps, since each takes longer
    backbone:
      stride: [4, 8]
      encoder_channels: [8, 16, 32, 64]
      decoder_channels: [8, 16, 32, 64]
      encoder_blocks: [0, 0, 0, 1]
      decoder_blocks: [0, 0, 0, 2]
      head_dim: 32
    predictive: {steps: 1500}
  vit:
    backbone: {patch: [4, 8, 8], width: 96, heads: 3, encoder_blocks: 2, decoder_blocks: 3, mlp_ratio: 2}
  vit_plus:                    # it also takes the keys of vit
    backbone: {spatial_window: 32}
  rae:                         # far fewer clips, since the frozen encoder has 40 times the Transformer's parameters
    backbone: {model: facebook/dinov2-small, patch: [4, 8, 8], width: 96, heads: 3, encoder_blocks: 1, decoder_blocks: 3, mlp_ratio: 2}
    predictive: {steps: 1000, data: &few {buckets: [{frames: 17, height: 32, width: 32, batch: 4}]}}
    decoder_finetune: {data: *few}
    extract_latents: {num: 512}
set:                           # keys as on the command line: for every stage that has them, or for the one named
  backbone: {latent_channels: 16}
  height: 32
  width: 32
  workers: 0
  held_out: {height: 32, width: 32, clips: 32}
  data:
    slots: 1
    workers: 0
    min_scale: 0.7             # as in the evaluations; the largest crop has no room to pan vertically
    buckets: [{frames: 17, height: 32, width: 32, batch: 16}]
  objective: {weight_lpips: 0.0, weight_gan: 0.0, lpips_net: alex}  # only the decoder's fine-tuning pays for these losses
  optimizer: {name: muon, lr: 8e-3, warmup: 30, schedule: cooldown, cooldown: 0.5}
  engine: {precision: fp32, activation_checkpointing: none}
  discriminator_engine: {zero_stage: 2, precision: fp32}
  loop: {log_every: 100, evaluate_every: 500, checkpoint_every: 500}
  image_pretrain:
    steps: 100
    data: {buckets: [{frames: 1, height: 32, width: 32, batch: 32}]}
  predictive: {steps: 5000, discriminator: null}
  decoder_finetune:
    steps: 300
    objective: {weight_lpips: 1.0, weight_gan: 0.1, lpips_frames: 2}
    discriminator: {channels: 8, layers: 2}
    optimizer: {lr: 2e-3}
    discriminator_optimizer: {lr: 2e-4, warmup: 10}
  extract_latents: {num: 4096, crops: 2, batch: 32}
  latte:                       # chosen in docs/results/latte-recipe
    steps: 1500
    batch: 16
    slots: 1
    times: logit_normal
    denoiser: {depth: 4, width: 96, heads: 6, mlp_ratio: 2.0, positions: rope}
    optimizer: {lr: 1.2e-2}
    engine: {ema_decay: 0.99, ema_warmup: true}
  generate: {num: 64, sampler: {steps: 20}}
  evaluate_reconstruction: {num: 128, fvd_side: 64}   # at 224 pixels, I3D would take over ten times as long
  evaluate_generation: {num: 64, fvd_side: 64, steadiness: true}
  evaluate_continuation: {fvd_side: 64}
balls:                         # what changes with videos=toy:balls; see docs/balls.md
  networks:
    vit:                       # the paper's patches leave Latte a quarter of the tokens, so it sees four times the clips
      backbone: {patch: [4, 16, 16], width: 160, heads: 5, rope_base: 10}
      predictive: {data: {buckets: [{frames: 17, height: 32, width: 32, batch: 24}]}, optimizer: {lr: 4e-3}}
  set:
    backbone: {latent_channels: 8}
    objective: {weight_kl: 1.0e-4}
    predictive:                # one frame does not show the velocity, so at least five are observed
      steps: 2000
      objective: {max_drop_ratio: 0.75, drop: sample}
    decoder_finetune: {steps: 200, objective: {weight_lpips: 0.0, weight_gan: 0.0}, discriminator: null}
    extract_latents: {num: 32768, crops: null, flips: false, batch: 64}
    latte:
      steps: 2000
      batch: 48
      denoiser: {depth: 6, heads: 3, positions: sinusoids, target: clean}
      optimizer: {lr: 6e-3}
      time_shift: 40
      sampler: &sampler {method: midpoint, steps: 10}
      early: {batch: 32, sampler: *sampler}
    generate: {sampler: *sampler}
