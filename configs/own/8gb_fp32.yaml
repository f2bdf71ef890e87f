# Your videos, GPUs with 8 GB that do not compute in bf16 (GTX 10, RTX 20, T4, V100): trains the small CNN VAE of configs/own/8gb.yaml.
# Run: pvvae data prepare VIDEOS data/mine; pvvae train configs/own/8gb_fp32.yaml
extends: 8gb.yaml
run: runs/own/8gb_fp32
engine: {zero_stage: 0, precision: fp32}  # ours: `pvvae plan` finds 5 GiB
discriminator_engine: {zero_stage: 0, precision: fp32}
