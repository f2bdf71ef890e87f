# Ours: one number of dropped groups for a batch, which saves encoding them, or one for each clip.
# Run: pvvae study configs/studies/drop.yaml
extends: base.yaml
title: "Dropping by batch or by clip"
folder: runs/studies/drop
factors:
  drop:
    batch: {vae: {objective.drop: batch}}
    sample: {vae: {objective.drop: sample}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
claims:
  - {subject: a number of dropped groups for each clip, measure: gfvd, arm: sample, against: batch}
