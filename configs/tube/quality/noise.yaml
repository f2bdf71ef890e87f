# From noise: a tube denoiser memorises the 64-pixel clips of 40 videos, in five minutes of one core (docs/small-models.md).
extends: ../cpu.yaml
run: runs/quality/noise
latents: runs/quality/latents
denoiser: {memory: 384, memory_terms: 4}
steps: 3000
batch: 32
time_shift: 640                              # a shift of 2.8
sampler: {time_shift: 640}
