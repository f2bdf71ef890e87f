# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: generation.
# Run: pvvae train configs/quickstart/cnn/evaluate_generation.yaml --processes 2
extends: [../shared/evaluate_generation.yaml]
run: runs/quickstart/cnn/evaluate_generation
samples: runs/quickstart/cnn/samples
