# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: samples.
# Run: pvvae train configs/quickstart/vit/generate.yaml
extends: [../shared/generate.yaml]
run: runs/quickstart/vit/samples
latte: runs/quickstart/vit/latte
vae: runs/quickstart/vit/decoder_finetune
sampler: {time_shift: 850}
