# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: stage 3, decoder alone.
# Run: pvvae train configs/quickstart/cnn/decoder_finetune.yaml --processes 2
extends: [../shared/decoder_finetune.yaml, ../../tiny/discriminator/patchgan3d.yaml]
run: runs/quickstart/cnn/decoder_finetune
backbone: {like: box:cnn}
init: runs/quickstart/cnn/predictive
