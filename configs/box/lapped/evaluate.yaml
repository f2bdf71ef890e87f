# The figures of a bundled lapped VAE: one clip of each held-out video, beside a PCA that is fitted at this size.
stage: evaluate_reconstruction
run: runs/box/lapped_cnn/evaluate
vae: runs/box/lapped_cnn/decoder_finetune
clips: data/droid_test
train: data/droid_fit
real_features: runs/box/features
num: 172
latent_clips: 0
height: 64
width: 64
