# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: latents.
# Run: pvvae train configs/quickstart/cnn/extract_latents.yaml
extends: [../shared/extract_latents.yaml]
run: runs/quickstart/cnn/latents
vae: runs/quickstart/cnn/decoder_finetune
