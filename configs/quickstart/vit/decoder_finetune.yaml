# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: stage 3, decoder alone.
# Run: pvvae train configs/quickstart/vit/decoder_finetune.yaml --processes 2
extends: [../shared/decoder_finetune.yaml, ../../tiny/discriminator/patchgan3d.yaml]
run: runs/quickstart/vit/decoder_finetune
backbone: {like: box:vit}
init: runs/quickstart/vit/predictive
