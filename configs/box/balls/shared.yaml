# What both stages of the VAE of box:balls share. Every number is ours.
backbone: {latent_channels: 8, width: 160, heads: 5, encoder_blocks: 2, decoder_blocks: 3, mlp_ratio: 2, rope_base: 10}
data:
  train: data/balls_17x32/train
  held_out: data/balls_17x32/held_out
  slots: 1
  workers: 0
  min_scale: 1.0               # a crop would move the walls
held_out: {height: 32, width: 32, clips: 32}
objective: {weight_lpips: 0.0, weight_gan: 0.0, weight_kl: 1.0e-4}
discriminator: null
optimizer: {name: muon, warmup: 30, schedule: cooldown, cooldown: 0.6}
engine: {precision: fp32, activation_checkpointing: none}
loop: {log_every: 100, evaluate_every: 500, checkpoint_every: 500, min_checkpoint_minutes: null}
