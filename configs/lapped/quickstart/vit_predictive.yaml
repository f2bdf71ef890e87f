# Quickstart: predictive.yaml with the Transformer, in one process, which starts faster.
extends: [predictive.yaml, ../cpu/vit_backbone.yaml]
run: runs/lapped_quickstart/vit/predictive
init: runs/lapped_quickstart/vit/image_pretrain
data: {slots: 1, buckets: [{frames: 17, height: 64, width: 64, batch: 4}]}
