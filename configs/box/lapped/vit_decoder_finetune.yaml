# box:lapped_vit, last stage.
extends: [decoder_finetune.yaml, ../../lapped/cpu/vit_backbone.yaml]
run: runs/box/lapped_vit/decoder_finetune
init: runs/box/lapped_vit/predictive
