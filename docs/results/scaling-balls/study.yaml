# Three networks on four amounts of bouncing balls, with a forecast for a fifth. This design was committed before its runs.
# Run, in the checkout: pvvae study docs/results/scaling-balls/study.yaml folder=runs/studies/scaling-balls --at-once 2
# The measure is the held-out MSE after the last step. The target is that each network's forecast is within 3% of its mean over the seeds.
# The forecasts are committed before 8192 is added to the subsets. The sizes follow ../figure5b-balls, where the Transformer memorised 32 clips.
# The CNN is the one that led by 6 dB in ../table7-balls, at its own tuned learning rates. The layout of ../table7-droid/tuned_cnn.yaml
# has too few resolutions for these latents. The positive control is that every network is worse with 32 clips than with 2,048.
extends: ../../../configs/studies/data_size.yaml
title: Does the CNN's lead on balls shrink with more data?
folder: docs/results/scaling-balls
variables:
  videos: "toy:balls"
  size: mini
  latent: t4s16c8
  networks: [cnn, vit, docs/results/table7-balls/causal.yaml]
  subsets: [32, 128, 512, 2048, 8192]
  forecast: 8192
seeds: [0, 1, 2]
stages:
  images: {set: {held_out.clips: 256}}
  vae:
    set: {held_out.clips: 256}
    sweep: {rates: [4.0e-3, 8.0e-3, 1.6e-2], prediction: true}   # it goes on until the best rate is inside
