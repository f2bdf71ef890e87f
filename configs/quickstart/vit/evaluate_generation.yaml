# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: generation.
# Run: pvvae train configs/quickstart/vit/evaluate_generation.yaml --processes 2
extends: [../shared/evaluate_generation.yaml]
run: runs/quickstart/vit/evaluate_generation
samples: runs/quickstart/vit/samples
