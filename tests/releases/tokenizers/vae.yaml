# A Transformer with discrete latents, which trains on sealed videos and validates on balls with a metric plugin.
extends: configs/tiny/vit/backbone.yaml
stage: predictive
run: runs/vae
steps: 4
backbone: {latent_channels: 4, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1, bottleneck: {name: fsq}}
data:
  train: data/train
  held_out: balls/held_out
  slots: 1
  buckets: [{frames: 9, height: 16, width: 16, batch: 2}]
held_out: {clips: 2, frames: 17, height: 32, width: 32, metrics: {bend: {name: latent_curvature}}}
objective: {weight_lpips: 0.0}
discriminator: null
optimizer: {lr: 1.0e-3, warmup: 0, schedule: constant}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 1, checkpoint_every: 2}
