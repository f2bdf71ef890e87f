# The samples of pipeline.yaml, each beside its nearest training clip.
stage: generate
run: runs/lapped/cpu/samples
latte: runs/lapped/cpu/denoiser
num: 12
sampler: {steps: 20, time_shift: 1280}
formats: [mp4, sheet]
nearest: data/lapped_cpu/train
