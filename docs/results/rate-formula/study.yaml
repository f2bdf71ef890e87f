# The best learning rate at eleven small settings, to which one formula of width, batch and length is fitted.
# Run, in the checkout: pvvae study docs/results/rate-formula/study.yaml folder=runs/studies/rate-formula --at-once 2
# This design was committed before its runs. README.md has the rule by which the formula is tested.
title: "The best learning rate, by width, batch and length"
folder: docs/results/rate-formula
note: >-
  Every row trains the paper's Transformer from random weights, at the rate of its own sweep, and is scored on the validation videos.
  A row is named by its width, its clips in a batch, and its steps.
variables: {videos: data/droid, size: mini, camera_motion: 1.0}
seeds: [1]                       # the sweeps have seed 0, so each row repeats its best run with another seed
stages:
  vae:
    config: configs/vit/predictive.yaml
    set:
      init: null
      score_on: validation
      backbone.heads: 4
      data.camera_motion: "{camera_motion}"
      data.held_out_camera_motion: "{camera_motion}"
      held_out.clips: 128
      optimizer.cooldown: 0.2    # as at the larger sizes
      loop.evaluate_every: 100000
      loop.checkpoint_every: 100000
    sweep: {times: [0.5, 1, 2]}  # it goes on until the best rate is inside
factors:
  optimizer:
    Muon: {vae: {optimizer.name: muon, optimizer.lr: 8.0e-3}}
    AdamW: {vae: {optimizer.name: adamw, optimizer.lr: 4.0e-3}}
  setting:                       # a centre, each axis alone, and half of the corners
    64 x 8 x 1200: {vae: {backbone.width: 64, data.buckets: &eight [{frames: 17, height: 32, width: 32, batch: 8}], steps: 1200}}
    32 x 8 x 1200: {vae: {backbone.width: 32, data.buckets: *eight, steps: 1200}}
    128 x 8 x 1200: {vae: {backbone.width: 128, data.buckets: *eight, steps: 1200}}
    64 x 2 x 1200: {vae: {backbone.width: 64, data.buckets: &two [{frames: 17, height: 32, width: 32, batch: 2}], steps: 1200}}
    64 x 32 x 1200: {vae: {backbone.width: 64, data.buckets: &many [{frames: 17, height: 32, width: 32, batch: 32}], steps: 1200}}
    64 x 8 x 300: {vae: {backbone.width: 64, data.buckets: *eight, steps: 300}}
    64 x 8 x 4800: {vae: {backbone.width: 64, data.buckets: *eight, steps: 4800}}
    32 x 2 x 300: {vae: {backbone.width: 32, data.buckets: *two, steps: 300}}
    128 x 32 x 300: {vae: {backbone.width: 128, data.buckets: *many, steps: 300}}
    128 x 2 x 4800: {vae: {backbone.width: 128, data.buckets: *two, steps: 4800}}
    32 x 32 x 4800: {vae: {backbone.width: 32, data.buckets: *many, steps: 4800}}
data: vae
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, label: PSNR of the PCA, unit: dB, better: higher}
