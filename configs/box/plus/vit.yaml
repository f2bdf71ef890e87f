# box:vit_plus: our Transformer with latents of t4 s8 c16, from random weights on real video, in about four core-hours.
# Every number is ours. vit_pipeline.yaml makes its data.
extends: [../../shared/predictive.yaml, ../../vit_plus/backbone.yaml]
run: runs/box_plus/vit
backbone: {latent_channels: 16, patch: [4, 8, 8], width: 128, heads: 4, encoder_blocks: 3, decoder_blocks: 5, mlp_ratio: 2, rope_base: 100, spatial_window: 32}
steps: 12500
data:
  train: data/droid_frames/train
  more: [{train: data/box/scenes, weight: 0.15}]   # DROID has hardly any green
  held_out: data/droid_frames/held_out   # the validation days
  slots: 2
  workers: 0
  min_scale: 0.05              # half of the crops keep the scale of the stored frames
  camera_motion: 0.3
  buckets: [{frames: 17, height: 48, width: 48, batch: 4}]
held_out: {height: 96, width: 168, clips: 24}
objective: {weight_predicted: 0.25, weight_lpips: 0.0, weight_gan: 0.0}
discriminator: null
optimizer: {name: muon, lr: 3e-3, weight_decay: 0.02, warmup: 30, schedule: cooldown, cooldown: 0.5}
engine: {precision: fp32, activation_checkpointing: none}
loop: {log_every: 100, evaluate_every: 1500, checkpoint_every: 500, min_checkpoint_minutes: null}
