# For pvvae bench quality: a small Transformer VAE at t4 s16 c64, for about 30 CPU minutes.
stage: predictive
run: runs/lapped/quality/vit
backbone:
  name: vit
  latent_channels: 64
  patch: [4, 16, 16]
  patch_values: cosines          # the untrained network already reconstructs clips
  width: 192
  heads: 6
  encoder_blocks: 2
  decoder_blocks: 3
  mlp_ratio: 4
  rope_base: 10000
  attention: block_causal
  window: null
  attention_backend: auto
pad: repeat
steps: 3400
data:
  train: data/droid/train
  held_out: data/droid/held_out
  slots: 1
  buckets: [{frames: 17, height: 64, width: 64, batch: 8}]
  min_scale: 0.7
held_out: {clips: 48, frames: 17, height: 64, width: 64}
objective:
  max_drop_ratio: 0.0
  drop: batch
  weight_rec: 10.0
  weight_diff: 1.0
  weight_lpips: 0.0              # in such a short training it causes dots
  weight_kl: 5.0e-5
discriminator: null
optimizer: {lr: 2e-4, schedule: cosine, final_ratio: 0.02, warmup: 50}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 100, evaluate_every: 2000, checkpoint_every: 2000}
