# For pvvae bench quality: the lapped Transformer for a tenth of the rivals' time.
extends: [lapped_cnn.yaml, ../cpu/vit_backbone.yaml]
run: runs/lapped/quality/lapped_vit
