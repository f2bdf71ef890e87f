# Quickstart: decoder_finetune.yaml with the Transformer.
extends: [decoder_finetune.yaml, ../cpu/vit_backbone.yaml]
run: runs/lapped_quickstart/vit/decoder_finetune
init: runs/lapped_quickstart/vit/predictive
