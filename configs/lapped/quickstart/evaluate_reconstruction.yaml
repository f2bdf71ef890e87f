# Quickstart: reconstruction and prediction of the held-out video.
stage: evaluate_reconstruction
run: runs/lapped_quickstart/cnn/evaluate_reconstruction
vae: runs/lapped_quickstart/cnn/decoder_finetune
predictor: runs/lapped_quickstart/cnn/predictive
clips: data/lapped_quickstart/held_out
real_features: runs/lapped_quickstart/features
num: 3
height: 128
width: 128
