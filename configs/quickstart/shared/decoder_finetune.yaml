# Superseded by configs/lapped/quickstart/pipeline.yaml. Stage 3 on from stage 2: the decoder alone, nothing dropped, with the GAN. So short a GAN can only roughen pictures,
# so its weight is small. Numbers are ours, for speed.
extends: predictive.yaml
stage: decoder_finetune
steps: 16
data:
  buckets: [{frames: 17, height: 64, width: 64, batch: 2}]
objective: {max_drop_ratio: 0.0, weight_gan: 0.002, gan_start: 4, discriminator_warmup: 4}
optimizer: {lr: 1e-4, warmup: 5}
discriminator_optimizer: {lr: 2e-4, schedule: cosine, final_ratio: 0.1, warmup: 5}
discriminator_engine: {zero_stage: 1, precision: fp32}
loop: {log_every: 4, evaluate_every: 16, checkpoint_every: 16}
