# Figure 5a: does a VAE that predicts better make a better space to generate in?
# Ours: VAEs of five dropping ratios. The paper does not say which it compares, nor how it measures prediction (here: squared error).
# Run: pvvae study configs/studies/figure5a.yaml
extends: base.yaml
title: "Figure 5a: prediction and generation"
folder: runs/studies/figure5a
answer: {kind: correlation, x: predicted, y: gfvd}
factors:
  ratio:
    0%: {vae: {objective.max_drop_ratio: 0.0}}
    25%: {vae: {objective.max_drop_ratio: 0.25}}
    50%: {vae: {objective.max_drop_ratio: 0.5}}
    75%: {vae: {objective.max_drop_ratio: 0.75}}
    100%: {vae: {objective.max_drop_ratio: 1.0}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  predicted: {stage: rebuilt, value: predicted_mse}
claims:
  - {subject: dropping, measure: gfvd, arm: 100%, against: 0%}
  - {subject: dropping, measure: predicted, arm: 100%, against: 0%}
