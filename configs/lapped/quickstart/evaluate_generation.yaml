# Quickstart: FVD of the samples against the training clips.
stage: evaluate_generation
run: runs/lapped_quickstart/cnn/evaluate_generation
samples: runs/lapped_quickstart/cnn/samples
real: data/lapped_quickstart/train
real_features: runs/lapped_quickstart/features
num: 4
height: 64
width: 64
