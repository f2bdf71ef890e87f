# Your videos, no GPU: as cnn.yaml, with Transformer blocks at the coarsest level.
# Run: pvvae train configs/lapped/cpu/vit.yaml --processes 2
extends: [cnn.yaml, vit_backbone.yaml]
run: runs/lapped/cpu/vit/predictive
