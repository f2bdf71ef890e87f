# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/backbones_muon/study.yaml --report --out report/backbones_muon
extends: ../../../configs/studies/backbones_muon.yaml
folder: docs/results/backbones_muon
variables: {videos: data/droid_64, size: tiny, camera_motion: 1}
title: "CNN or Transformer with Muon, at equal FLOPs of the networks alone"
note: >-
  With Muon's FLOPs, the Transformer spent 20.0 TFLOP and the CNN 7.1. At 7.1 TFLOP, the Transformer's curve leads by about 1.3 dB.
  Both VAEs train with the paper's objective, from random weights and in one stage, at the best learning rate of their own sweep.
  LPIPS is also a training loss.
