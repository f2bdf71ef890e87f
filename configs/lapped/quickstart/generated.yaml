# Quickstart: samples of the tube denoiser, each beside its nearest training clip.
extends: ../cpu/samples.yaml
run: runs/lapped_quickstart/cnn/generated
latte: runs/lapped_quickstart/cnn/denoiser
formats: [sheet]
nearest: data/lapped_quickstart/train
