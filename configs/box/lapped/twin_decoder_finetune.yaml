# box:lapped_cnn_twin, last stage.
extends: decoder_finetune.yaml
run: runs/box/lapped_cnn_twin/decoder_finetune
init: runs/box/lapped_cnn_twin/predictive
objective: {max_drop_ratio: 0.0}
