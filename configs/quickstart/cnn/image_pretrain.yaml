# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: stage 1, images.
# Run: pvvae train configs/quickstart/cnn/image_pretrain.yaml --processes 2
extends: [../shared/image_pretrain.yaml]
run: runs/quickstart/cnn/image_pretrain
backbone: {like: box:cnn}
init: box:cnn
