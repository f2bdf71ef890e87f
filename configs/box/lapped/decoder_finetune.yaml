# box:lapped_cnn, last stage: the decoder alone, with LPIPS. Some groups are still withheld, so it keeps predicting.
extends: cnn.yaml
stage: decoder_finetune
run: runs/box/lapped_cnn/decoder_finetune
init: runs/box/lapped_cnn/predictive
seed: 1                          # other batches than the first stage's
steps: 400
objective: {max_drop_ratio: 0.5, gan_start: 5000, weight_lpips: 0.05, lpips_net: alex, lpips_frames: 2}
optimizer: {lr: 5e-4}
