# An overfitting test with Muon, in which every stage takes a moment.
overfit: true
gpu: cpu
slurm: {nodes: 1, cpus-per-task: 1}
store: video
networks:
  vit:
    backbone: {latent_channels: 2, width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
set:
  steps: 2
  held_out: {height: 32, width: 32, clips: 1}
  data: {slots: 1, workers: 0, buckets: [{frames: 17, height: 32, width: 32, batch: 1}]}
  objective: {weight_lpips: 0.0}
  discriminator: null
  optimizer: {name: muon, lr: 1e-2, warmup: 0}
  engine: {precision: fp32, activation_checkpointing: none}
  loop: {log_every: 1, checkpoint_every: 2}
  image_pretrain: {data: {buckets: [{frames: 1, height: 32, width: 32, batch: 1}]}}
  extract_latents: &clips {height: 32, width: 32, workers: 0}
  latte: {steps: 4, batch: 2, slots: 1, denoiser: {depth: 2, width: 8, heads: 1}}
  generate: {height: 32, width: 32, num: 6, sampler: {steps: 1}}
  evaluate_reconstruction: {<<: *clips, num: 2}
  evaluate_generation: {<<: *clips, num: 2}
