# The test of recipe=learnable on bouncing balls. ../recipe-sky/README.md has the rules for reading it, which were fixed before its runs.
# Run, in the checkout: pvvae study docs/results/recipe-balls/study.yaml folder=runs/studies/recipe-balls
extends: ../../../configs/studies/prediction/balls.yaml
title: "Does Latte learn the latents of our recipe in half the steps?"
folder: docs/results/recipe-balls
note: >-
  Every seed has its own VAEs. The main measure is the number of steps that Latte needs to reach its final path error on the latents of
  the paper's objective. Both rows have the time shift that was best for those latents.
variables: {size: mini}
factors:
  latents:
    Reconstruction only: null
    Differences only: null
    Dropped but not predicted: null
    Recoded control: null
    Our recipe:                  # narrower, so that it has no more FLOPs
      images: &network {backbone: {attention: block_causal, head: cells, width: 128, heads: 4}}
      vae: {<<: *network, objective.max_padded_ratio: 0.75}
      decoder: *network
claims:
  - {subject: Our recipe, measure: path, arm: Our recipe}
  - {subject: Our recipe, measure: speed, arm: Our recipe}
  - {subject: Our recipe, measure: psnr, arm: Our recipe}
