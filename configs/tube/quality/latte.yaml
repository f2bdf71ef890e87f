# Time to quality: the recipe of box:lapped_cnn_latte on the latents of generator_latents.yaml, for at least 30 minutes of one core.
# Run: pvvae bench quality configs/tube/quality/latte.yaml configs/tube/quality/tube.yaml --evaluate configs/tube/quality/evaluate.yaml
extends: ../../box/lapped/latte.yaml
run: runs/quality/latte
latents: runs/box/generator/latents
steps: 10500
history_groups: [2, 2, 2, 2, 2, 2, 2, 1]
sampler: {steps: 10, time_shift: 1280, temperature: 0.3}
loop: {evaluate_every: 10500}
