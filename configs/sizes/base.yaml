# size=base: the paper's pipeline in a few hours on one node of 8 H800. Every number is ours, and none is tuned on a GPU.
kind: base
gpu: h800
slurm: {nodes: 1, gpus-per-node: 8, cpus-per-task: 64, time: 0-08:00:00}
fast_gpus: {image_pretrain: 4, latte: 4}
store: video
text: {model: google/flan-t5-base, tokens: 120}
networks:                      # about equal training FLOPs
  cnn:
    backbone:
      encoder_channels: [16, 64, 128, 256, 512]
      decoder_channels: [32, 64, 128, 256, 512]
      encoder_blocks: [1, 1, 2, 2, 2]
      decoder_blocks: [1, 2, 2, 2, 2]
  vit:
    backbone: {width: 768, heads: 6}
  vit_plus:                    # it also takes the keys of vit
    backbone: {spatial_window: 128}
  rae:                         # the Transformer's decoder; the frozen encoder costs more FLOPs
    backbone: {width: 768, heads: 6}
set:                           # keys as on the command line: for every stage that has them, or for the one named
  data:
    slots: 8
    workers: 7                 # with 4, `pvvae plan` finds the GPUs waiting for clips
    buckets: [{frames: 17, height: 128, width: 128, batch: 16}, {frames: 17, height: 256, width: 256, batch: 4}]
  optimizer: {lr: 1e-4}
  discriminator_optimizer: {lr: 1e-4}
  engine: {activation_checkpointing: none}
  image_pretrain:
    steps: 80000
    data:
      buckets:
        - {frames: 1, height: 128, width: 128, batch: 64}
        - {frames: 1, height: 192, width: 192, batch: 28}
        - {frames: 1, height: 256, width: 256, batch: 16}
  predictive: {steps: 20000}
  decoder_finetune: {steps: 10000}
  latte:
    steps: 80000
    slots: 8
    denoiser: {depth: 24, width: 1024, heads: 16}  # Latte-L
    engine: {ema_warmup: true}
