# The comparison of ../table7-droid with today's defaults, its pictures and a trained reference. This design was committed before its runs.
# Run, in the checkout: pvvae study docs/results/comparison-droid/study.yaml folder=runs/studies/comparison-droid --at-once 2
# All rows and seeds are scored on the same clips of the test videos. The learning rates are those that the sweeps of ../table7-droid chose,
# on a tenth of the training videos. The positive control is the Transformer with a tenth of the FLOPs on videos.
extends: ../../../configs/studies/backbones.yaml
title: CNN or Transformer on DROID, at equal FLOPs
folder: docs/results/comparison-droid
variables:
  videos: data/droid
  size: mini
  camera_motion: 1.0
  latent: t4s8c16
  networks: [docs/results/table7-droid/tuned_cnn.yaml, vit, docs/results/table7-balls/causal.yaml, vit_plus, "box:vit_plus"]
  equal: flops
  sweep: false
stages:
  vae:
    set:
      steps: 12000
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 8}]
      data.camera_motion: "{camera_motion}"
      data.held_out_camera_motion: "{camera_motion}"
      loop.evaluate_every: 1000
  rebuilt: {set: {added_camera_motion: "{camera_motion}"}}
factors:
  backbone:
    tuned_cnn: {images: {optimizer.lr: 1.6e-2}, vae: {optimizer.lr: 2.0e-3}}
    vit: {images: {optimizer.lr: 3.2e-2}, vae: {optimizer.lr: 2.0e-3}}
    causal: {images: {optimizer.lr: 3.2e-2}, vae: {optimizer.lr: 4.0e-3}}
    vit_plus: {images: {optimizer.lr: 6.4e-2}, vae: {optimizer.lr: 8.0e-3}}
    Short control: {images: {network: vit, optimizer.lr: 3.2e-2}, vae: {network: vit, optimizer.lr: 2.0e-3, flops: 5.0e12}}
claims:
  - {subject: The Transformer, measure: psnr, arm: vit}
  - {subject: The Transformer, measure: lpips, arm: vit}
  - {subject: The Transformer, measure: motion, arm: vit}
  - {subject: Causal attention, measure: psnr, arm: causal, against: vit}
  - {subject: Causal attention, measure: motion, arm: causal, against: vit}
  - {subject: Our head, measure: psnr, arm: vit_plus, against: vit}
  - {subject: training for a tenth of the FLOPs, measure: psnr, arm: Short control, against: vit, expected: worse}
