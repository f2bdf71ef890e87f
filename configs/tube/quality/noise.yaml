# From noise: a tube denoiser memorises the 64-pixel clips of 40 videos, in five minutes of one core (docs/results.md).
extends: ../cpu.yaml
run: runs/quality/noise
latents: runs/quality/latents
denoiser: {memory: 384, memory_terms: 4}
steps: 4000
batch: 32
history: 0.0
