# Tests Muon's formula on a Transformer that is wider, and trains for longer, than any that it was fitted to. ../README.md has the rule.
# Run, in the checkout: pvvae study docs/results/rate-formula/transformer/study.yaml folder=runs/studies/rate-transformer --at-once 2
extends: ../cnn/study.yaml
title: "The Transformer at the formula's learning rate"
folder: docs/results/rate-formula/transformer
stages:
  vae:
    config: configs/vit/predictive.yaml
    set:
      backbone.width: 192
      backbone.heads: 4
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 8}]
      steps: 9600
      optimizer.cooldown: 0.2
factors:
  rate:
    Width alone: {vae: {optimizer.lr: 2.67e-3}}
    Formula: {vae: {optimizer.lr: 2.68e-4}}
