# The test of recipe=learnable on flying objects. README.md has the rules for reading it, which were fixed before its runs.
# Run, in the checkout: pvvae study docs/results/recipe-sky/study.yaml folder=runs/studies/prediction/footage/vit_mini
extends: ../../../configs/studies/prediction/footage.yaml
title: "Does Latte learn the latents of our recipe in half the steps?"
folder: docs/results/recipe-sky
note: >-
  Every seed has its own VAEs. The main measure is the number of steps that Latte needs to reach its final track distance on the latents of
  the paper's objective. Both rows have the time shift that was best for those latents.
variables: {videos: ../shared/video/sky.csv, prepare.files: ../shared/video/sky, size: mini, backbone: vit}
sizes: {mini: {latte: {time_shift: 10}}}
factors:
  latents:
    Reconstruction only: null
    Differences only: null
    Recoded control: null
    Our recipe:                  # narrower, so that it has no more FLOPs
      images: &network {backbone: {attention: block_causal, head: cells, width: 128, heads: 4}}
      vae: {<<: *network, objective.max_padded_ratio: 0.75}
      decoder: *network
claims:
  - {subject: Our recipe, measure: tracks, arm: Our recipe}
  - {subject: Our recipe, measure: psnr, arm: Our recipe}
