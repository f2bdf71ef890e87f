# Tests Muon's formula on the CNN, whose width counts as 128, with batches of 16 and 1,500 steps. ../README.md has the rule.
# Run, in the checkout: pvvae study docs/results/rate-formula/cnn/study.yaml folder=runs/studies/rate-cnn --at-once 2
title: "The CNN at the formula's learning rate"
folder: docs/results/rate-formula/cnn
note: Both rows train from random weights.
variables: {videos: data/droid, size: mini, camera_motion: 1.0}
seeds: [0, 1]
stages:
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: null, data.camera_motion: "{camera_motion}", data.held_out_camera_motion: "{camera_motion}", held_out.clips: 128, loop.evaluate_every: 100000}
factors:
  rate:
    Width alone: {vae: {optimizer.lr: 4.0e-3}}
    Formula: {vae: {optimizer.lr: 2.21e-3}}
data: vae
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, label: PSNR of the PCA, unit: dB, better: higher}
claims:
  - {subject: The formula, measure: psnr, arm: Formula}
