# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: samples.
# Run: pvvae train configs/quickstart/cnn/generate.yaml
extends: [../shared/generate.yaml]
run: runs/quickstart/cnn/samples
latte: runs/quickstart/cnn/latte
vae: runs/quickstart/cnn/decoder_finetune
sampler: {time_shift: 284}
