# Superseded by configs/lapped/quickstart/pipeline.yaml. Reconstruction and prediction on held-out real clips.
stage: evaluate_reconstruction
clips: data/quickstart/held_out
train: data/quickstart/train
num: 6
frames: 17
height: 64
width: 64
