# The figures of box:lapped_cnn_latte: it continues one clip of each held-out video.
extends: ../../shared/evaluate_continuation.yaml
run: runs/box/lapped_cnn/continued
latte: runs/box/lapped_cnn/latte
vae: runs/box/lapped_cnn/decoder_finetune
clips: data/droid_test
real_features: runs/box/features
num: 172
batch: 24
fvd_side: 64
sampler: {steps: 10}
