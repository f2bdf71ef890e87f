# The Transformer with windows, which trains on videos that are stored with aligned chroma.
stage: predictive
run: runs/vae
steps: 4
backbone: {name: vit_plus, latent_channels: 4, patch: [4, 4, 4], width: 8, heads: 1, encoder_blocks: 1, decoder_blocks: 1, mlp_ratio: 2, rope_base: 10000, attention: full, window: null, attention_backend: auto, spatial_window: 16}
data:
  train: data/train
  held_out: data/held_out
  slots: 1
  buckets: [{frames: 9, height: 16, width: 16, batch: 2}]
held_out: {clips: 1, frames: 9, height: 16, width: 16}
objective: {weight_lpips: 0.0}
discriminator: null
optimizer: {lr: 1.0e-3, warmup: 0, schedule: constant}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 1, checkpoint_every: 2}
