# A Transformer with a plugin, on stored video that is cropped and scaled down.
extends: configs/tiny/vit/backbone.yaml
stage: predictive
run: runs/vae
plugins: [last_group.py]
steps: 4
backbone: {latent_channels: 4, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1}
data:
  train: data/train
  held_out: data/held_out
  slots: 1
  buckets: [{frames: 9, height: 16, width: 16, batch: 2}]
held_out: {clips: 1, frames: 9, height: 16, width: 16}
objective: {weight_lpips: 0.0, masking: {name: last_group}}
discriminator: null
optimizer: {lr: 1.0e-3, warmup: 0, schedule: constant}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 1, checkpoint_every: 2}
