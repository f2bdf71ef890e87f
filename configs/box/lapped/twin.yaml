# box:lapped_cnn_twin: the same network, data, steps and seed, with nothing withheld.
extends: cnn.yaml
run: runs/box/lapped_cnn_twin/predictive
objective: {max_drop_ratio: 0.0}
