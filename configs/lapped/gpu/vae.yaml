# The VAE of pipeline.yaml.
extends: ../gpu.yaml
run: runs/lapped/gpu_pipeline/vae
data: {train: data/mine_512/train, held_out: data/mine_512/held_out}
