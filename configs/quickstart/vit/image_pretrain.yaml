# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: stage 1, images.
# Run: pvvae train configs/quickstart/vit/image_pretrain.yaml --processes 2
extends: [../shared/image_pretrain.yaml]
run: runs/quickstart/vit/image_pretrain
backbone: {like: box:vit}
init: box:vit
