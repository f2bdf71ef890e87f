# Quickstart: predictive.yaml with the Transformer.
extends: [predictive.yaml, ../cpu/vit_backbone.yaml]
run: runs/lapped_quickstart/vit/predictive
init: runs/lapped_quickstart/vit/image_pretrain
