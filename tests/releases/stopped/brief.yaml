# A size at which every stage of a study takes a moment.
gpu: cpu
store: frames
slurm: {nodes: 1, cpus-per-task: 1}
networks:
  vit:
    backbone: {latent_channels: 2, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
set:
  steps: 4
  held_out: {height: 32, width: 32, clips: 2}
  data: {slots: 1, workers: 0, buckets: [{frames: 17, height: 32, width: 32, batch: 2}]}
  objective: {weight_lpips: 0.0, weight_gan: 0.0}
  discriminator: null
  optimizer: {lr: 1e-3, warmup: 0}
  engine: {precision: fp32, activation_checkpointing: none}
  loop: {log_every: 1, checkpoint_every: 2, keep_last: 9, on_collapse: ignore}
  image_pretrain: {data: {buckets: [{frames: 1, height: 32, width: 32, batch: 1}]}}
  evaluate_reconstruction: {height: 32, width: 32, workers: 0, num: 2, fvd_side: 32, artefact_clips: 0}
