# The VAE of pipeline.yaml.
extends: ../gpu.yaml
run: runs/lapped/gpu_pipeline/vae
