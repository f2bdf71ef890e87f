# The VAE of pipeline.yaml: cnn.yaml with half the steps.
extends: cnn.yaml
run: runs/lapped/cpu/vae
steps: 600
data: {train: data/lapped_cpu/train, held_out: data/lapped_cpu/held_out}
held_out: {clips: 8, height: 128, width: 128}
loop: {evaluate_every: 600, checkpoint_every: 200}
