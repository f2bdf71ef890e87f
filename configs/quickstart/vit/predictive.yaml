# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: stage 2, predictive video.
# Run: pvvae train configs/quickstart/vit/predictive.yaml --processes 2
extends: [../shared/predictive.yaml]
run: runs/quickstart/vit/predictive
backbone: {like: box:vit}
init: runs/quickstart/vit/image_pretrain
