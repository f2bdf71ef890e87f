# size=tiny: the paper's pipeline with its own compression, in about 20 minutes on two CPU cores. Every number is ours.
# Networks this small, trained this briefly, lose to a PCA of patches.
kind: tiny
gpu: cpu
slurm: {nodes: 1, cpus-per-task: 2, time: 0-02:00:00}
keep_adamw: [latte]            # under optimizer=muon, which saves it steps but no time on a CPU
store: frames
text: {model: google/flan-t5-small, tokens: 32}
networks:                      # about equal training FLOPs
  cnn:
    backbone:
      latent_channels: 16
      encoder_channels: [4, 16, 32, 64, 64]
      decoder_channels: [4, 16, 32, 64, 64]
      encoder_blocks: [0, 0, 1, 1, 1]
      decoder_blocks: [0, 0, 1, 1, 1]
      head_dim: 32
  vit:
    backbone: {latent_channels: 16, width: 256, heads: 4, encoder_blocks: 3, decoder_blocks: 3}
  vit_plus:                    # it also takes the keys of vit
    backbone: {spatial_window: 32}
  rae:                         # the Transformer's decoder; the frozen encoder costs more FLOPs
    backbone: {model: facebook/dinov2-small, latent_channels: 16, width: 256, heads: 4, encoder_blocks: 1, decoder_blocks: 3}
set:                           # keys as on the command line: for every stage that has them, or for the one named
  height: 64
  width: 64
  workers: 0
  held_out: {height: 64, width: 64, clips: 8}
  data:
    slots: 1
    workers: 0
    buckets: [{frames: 17, height: 32, width: 32, batch: 16}, {frames: 17, height: 64, width: 64, batch: 4}]
  objective: {lpips_net: alex}  # VGG would take ten times as long as the network
  discriminator: {channels: 8, layers: 2}
  optimizer: {lr: 1e-3, warmup: 30}
  discriminator_optimizer: {lr: 2e-4, warmup: 10}
  engine: {precision: fp32, activation_checkpointing: none}
  discriminator_engine: {zero_stage: 2, precision: fp32}
  loop: {log_every: 20, evaluate_every: 100, checkpoint_every: 100}
  image_pretrain:
    steps: 300
    data:
      buckets: [{frames: 1, height: 32, width: 32, batch: 64}, {frames: 1, height: 64, width: 64, batch: 16}]
  predictive: {steps: 400, objective: {gan_start: 360, lpips_frames: 2}}
  decoder_finetune: {steps: 60, objective: {lpips_frames: 2}, optimizer: {lr: 5e-4, warmup: 10}}
  extract_latents: {num: 512}
  latte:
    steps: 750
    batch: 16
    slots: 1
    denoiser: {depth: 4, width: 128, heads: 4}  # eight times as wide as the latents
    engine: {ema_decay: 0.999, ema_warmup: true}
    loop: {log_every: 50, evaluate_every: 250, checkpoint_every: 250}
  generate: {num: 24}
  evaluate_reconstruction: {num: 24}
  evaluate_generation: {num: 24}
