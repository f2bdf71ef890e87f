# Ours, at tiny size: one number of dropped groups for a batch, or one for each clip, on scenes.
# Run: pvvae study tests/configs/studies/tiny/drop.yaml
extends: from_scratch.yaml
title: "Dropping by batch or by clip, at tiny size"
folder: runs/studies/tiny/drop
note: >-
  VAEs of 640 steps from scratch, with prediction: an image stage would hide what they differ in ("when prediction lowers gFVD").
  Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN.
  FVD of 96 samples against 96 scenes: compare rows, not papers.
factors:
  drop:
    batch: {}
    sample: {vae: {objective.drop: sample}}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: a number of dropped groups for each clip, measure: gfvd, arm: sample, against: batch}
