# Superseded by configs/lapped/quickstart/pipeline.yaml. Stage 1 on from the box, for a quarter of a minute on two cores. Numbers are ours, for speed; no held-out clip
# decided any of them.
extends: data.yaml
stage: image_pretrain
steps: 16
data:
  buckets: [{frames: 1, height: 64, width: 64, batch: 8}]
held_out: {clips: 4, frames: 1, height: 64, width: 64}
objective:
  max_drop_ratio: 0.0
  lpips_net: alex              # VGG16 would cost several times the VAE on a CPU
  weight_rec: 10.0
  weight_lpips: 0.1
  weight_kl: 5.0e-5
discriminator: null
optimizer: {lr: 1e-4, schedule: cosine, final_ratio: 0.1, warmup: 5}
engine: {zero_stage: 2, precision: fp32}
loop: {log_every: 4, evaluate_every: 16, checkpoint_every: 16}
