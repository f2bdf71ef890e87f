# Tests Muon's formula on Latte, at a width of 96, batches of 48 and 2,000 steps. ../README.md has the rule.
# Run, in the checkout: pvvae study docs/results/rate-formula/latte/study.yaml folder=runs/studies/rate-latte --at-once 2
title: "Latte at the formula's learning rate"
folder: docs/results/rate-formula/latte
note: Both rows learn the latents of one VAE of the bouncing balls.
variables: {videos: "toy:balls", size: mini}
seeds: [0, 1]
stages:
  vae: {config: configs/vit/predictive.yaml, set: {init: null}, common: true}
  latents: {config: configs/vit/extract_latents.yaml, set: {vae: $vae}, common: true}
  latte: {config: configs/vit/latte.yaml, set: {latents: $latents, denoiser.num_classes: 0, validation_clips: 512, early.num: 0}}
factors:
  rate:
    Width alone: {latte: {optimizer.lr: 5.33e-3}}
    Formula: {latte: {optimizer.lr: 2.45e-3}}
measures:
  flow: {stage: latte, of: held_out, value: flow}
claims:
  - {subject: The formula, measure: flow, arm: Formula}
