# Quickstart: image_pretrain.yaml with the Transformer.
extends: [image_pretrain.yaml, ../cpu/vit_backbone.yaml]
run: runs/lapped_quickstart/vit/image_pretrain
