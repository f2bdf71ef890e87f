# From noise: the recipe of box:lapped_cnn_latte, for the CPU time of noise.yaml.
extends: ../../box/lapped/latte.yaml
run: runs/quality/noise_latte
latents: runs/quality/latents
steps: 1750
history: 0.0
sampler: {steps: 20, time_shift: 1280}
