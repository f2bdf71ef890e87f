# size=overfit: the overfitting test. The paper's networks memorise six clips through all stages, and a judge says passed or failed.
# It takes minutes on two CPU cores, or on two nodes with a GPU each. Every number is ours.
overfit: true
kind: overfit
gpu: h800
slurm: {nodes: 2, gpus-per-node: 1, cpus-per-task: 4, time: 0-01:00:00}
store: video
without_gpus:
  workers: 0
  data: {workers: 0}
  engine: {precision: fp32}
  discriminator_engine: {zero_stage: 2, precision: fp32}
networks:
  cnn:                         # on 32 pixels, since its steps cost more and it memorises more slowly
    backbone:
      encoder_channels: [8, 16, 32, 64, 64]
      decoder_channels: [8, 16, 32, 64, 64]
      encoder_blocks: [0, 0, 0, 1, 1]
      decoder_blocks: [0, 0, 1, 1, 1]
      head_dim: 64
    height: 32
    width: 32
    held_out: {height: 32, width: 32}
    data: {buckets: [{frames: 17, height: 32, width: 32, batch: 6}]}
    image_pretrain: {optimizer: {lr: 4e-3}, data: {buckets: [{frames: 1, height: 32, width: 32, batch: 6}]}}
    predictive: {optimizer: {lr: 4e-3}}
    decoder_finetune: {steps: 300, optimizer: {lr: 1e-2}, objective: {gan_start: 297}}
  vit:
    backbone: {width: 192, heads: 3, encoder_blocks: 1, decoder_blocks: 1, mlp_ratio: 2}
  vit_plus:                    # it also takes the keys of vit
    backbone: {spatial_window: 32}
  rae:                         # on 32 pixels, since the frozen encoder takes most of the time
    backbone: {model: facebook/dinov2-small, width: 192, heads: 3, encoder_blocks: 1, decoder_blocks: 1, mlp_ratio: 2}
    height: 32
    width: 32
    held_out: {height: 32, width: 32}
    data: {buckets: [{frames: 17, height: 32, width: 32, batch: 6}]}
    image_pretrain: {data: {buckets: [{frames: 1, height: 32, width: 32, batch: 6}]}}
set:                           # keys as on the command line: for every stage that has them, or for the one named
  score_on: all                # even a clip that was trained on
  backbone: {latent_channels: 32}
  height: 64
  width: 64
  workers: 1
  held_out: {height: 64, width: 64, clips: 2}
  data:
    slots: 1
    workers: 2
    flip: 0.0                  # a class is one clip
    buckets: [{frames: 17, height: 64, width: 64, batch: 6}]
  objective: {lpips_net: alex, lpips_frames: 1, weight_lpips: 0.1}
  discriminator: {channels: 8, layers: 2}
  optimizer: {name: muon, lr: 1e-2, warmup: 10, schedule: cooldown, cooldown: 0.8}
  discriminator_optimizer: {lr: 2e-4, warmup: 10}
  engine: {activation_checkpointing: none}
  loop: {log_every: 20, evaluate_every: 200, checkpoint_every: 200}
  image_pretrain:
    steps: 60
    data:
      buckets: [{frames: 1, height: 64, width: 64, batch: 6}]
  predictive: {steps: 200, objective: {gan_start: 197}}
  decoder_finetune: {steps: 100, optimizer: {lr: 5e-3}, objective: {gan_start: 97}}
  extract_latents: {flips: false}
  latte:
    steps: 400
    batch: 6
    slots: 1
    label_dropout: 0.0
    time_shift: 256
    denoiser: {depth: 2, width: 128, heads: 2}
    engine: {ema_decay: 0.99, ema_warmup: true}
  generate: {num: 6, sampler: {steps: 20, time_shift: 256}}
  evaluate_reconstruction: {num: 2}
  evaluate_generation: {num: 2}
