# box:lapped_vit, predictive stage.
extends: [cnn.yaml, ../../lapped/cpu/vit_backbone.yaml]
run: runs/box/lapped_vit/predictive
steps: 4000
