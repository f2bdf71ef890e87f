# Quickstart: fine-tunes the decoder, with the encoder frozen.
extends: predictive.yaml
stage: decoder_finetune
run: runs/lapped_quickstart/cnn/decoder_finetune
init: runs/lapped_quickstart/cnn/predictive
steps: 20
data: {slots: 1}
objective: {max_drop_ratio: 0.0, gan_start: 5000, drop: batch, weight_predicted: null}
optimizer: {lr: 4e-4, warmup: 5}
