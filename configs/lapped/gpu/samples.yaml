# The samples of pipeline.yaml, each beside its nearest training clip.
extends: ../cpu/samples.yaml
run: runs/lapped/gpu_pipeline/samples
latte: runs/lapped/gpu_pipeline/denoiser
sampler: {steps: 30}
nearest: data/mine_512/train
