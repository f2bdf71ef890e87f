# The figures of box:vit_plus: whole frames of each held-out video, beside a PCA that is fitted at this size, and beside step 0.
stage: evaluate_reconstruction
run: runs/box_plus/evaluate
vae: runs/box_plus/vit
clips: data/droid_test_frames
train: data/droid_frames/train
controls: true
num: 172
latent_clips: 0
fvd_side: 64
height: 96
width: 168
