# Superseded by configs/lapped/cpu/vit.yaml. Your videos, no GPU: trains a small Transformer VAE from scratch, 2.6M parameters, in 8 minutes on two cores.
# Run: pvvae data prepare VIDEOS data/mine; pvvae train configs/own/cpu.yaml
# In one run, its PSNR on four held-out clips ended at 36.8 dB, below the 38.7 dB of its untrained start. No outcomes are stored.
stage: predictive
run: runs/own/cpu
backbone:
  name: vit
  latent_channels: 64            # 10 times fewer numbers than pixels; with 24 channels, edges are soft
  patch: [4, 8, 8]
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
pad: repeat                      # ... and predicts that nothing moves
steps: 400
data:
  train: data/mine/train
  held_out: data/mine/held_out
  slots: 1
  buckets:                       # small crops are fast, whole pictures are what it will be used for
    - {frames: 17, height: 64, width: 64, batch: 8}
    - {frames: 17, height: 128, width: 128, batch: 2}
    - {frames: 17, height: 256, width: 256, batch: 1, weight: 0.4}
  min_scale: 0.25                # also crops at the videos' own resolution, not only from downscaled pictures
held_out: {clips: 4, frames: 17, height: 256, width: 256}
objective:
  max_drop_ratio: 0.25           # at most the last of five latent frames: withholding more blurs reconstructions
  drop: batch
  weight_rec: 10.0
  weight_diff: 1.0
  weight_lpips: 0.0              # in such a short training it causes dots
  weight_kl: 5.0e-5
discriminator: null
optimizer: {lr: 2e-4, schedule: cosine, final_ratio: 0.02, warmup: 50}
engine: {zero_stage: 0, precision: fp32}
loop: {log_every: 10, evaluate_every: 200, checkpoint_every: 100}
