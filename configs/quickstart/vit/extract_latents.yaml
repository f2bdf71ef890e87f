# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: latents.
# Run: pvvae train configs/quickstart/vit/extract_latents.yaml
extends: [../shared/extract_latents.yaml]
run: runs/quickstart/vit/latents
vae: runs/quickstart/vit/decoder_finetune
