# size=small: the paper's pipeline in a night on one GPU of 24 GB. Every number is ours, and none is tuned on a GPU.
kind: small
gpu: "4090"
slurm: {nodes: 1, gpus-per-node: 1, cpus-per-task: 10, time: 0-12:00:00}
store: video
text: {model: google/flan-t5-base, tokens: 64}
networks:                      # about equal training FLOPs
  cnn:
    backbone:
      encoder_channels: [16, 32, 64, 128, 256]
      decoder_channels: [16, 32, 64, 128, 256]
      encoder_blocks: [1, 1, 2, 2, 2]
      decoder_blocks: [1, 2, 2, 2, 2]
      head_dim: 64
  vit:
    backbone: {width: 512, heads: 8}
  vit_plus:                    # it also takes the keys of vit
    backbone: {spatial_window: 64}
  rae:                         # the Transformer's decoder; the frozen encoder costs more FLOPs
    backbone: {width: 512, heads: 8}
set:                           # keys as on the command line: for every stage that has them, or for the one named
  height: 128
  width: 128
  held_out: {height: 128, width: 128}
  data:
    slots: 1
    workers: 8
    buckets: [{frames: 17, height: 64, width: 64, batch: 32}, {frames: 17, height: 128, width: 128, batch: 8}]
  discriminator: {channels: 32}
  optimizer: {lr: 2e-4}
  discriminator_optimizer: {lr: 1e-4}
  engine: {activation_checkpointing: none}
  image_pretrain:
    steps: 60000
    data:
      buckets:
        - {frames: 1, height: 64, width: 64, batch: 128}
        - {frames: 1, height: 96, width: 96, batch: 56}
        - {frames: 1, height: 128, width: 128, batch: 32}
  predictive: {steps: 30000}
  decoder_finetune: {steps: 15000}
  latte:
    steps: 80000
    batch: 32
    slots: 1
    denoiser: {depth: 12, width: 768, heads: 12}  # Latte-B
    engine: {ema_warmup: true}
