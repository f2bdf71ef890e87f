# Ours, at tiny size: the weight of L_Diff within the bracket of Eq. 1, where it is 1; on scenes.
# Run: pvvae study tests/configs/studies/tiny/difference_weight.yaml
extends: from_scratch.yaml
title: "Weight of temporal differences, at tiny size"
folder: runs/studies/tiny/difference_weight
note: >-
  VAEs of 640 steps from scratch, with prediction: an image stage would hide what they differ in ("when prediction lowers gFVD").
  Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN.
  FVD of 96 samples against 96 scenes: compare rows, not papers.
factors:
  weight:
    0.0: {vae: {objective.weight_diff: 0.0}}
    1.0: {vae: {objective.weight_diff: 1.0}}
    5.0: {}                    # of the tiny stage
    20.0: {vae: {objective.weight_diff: 20.0}}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: a temporal-difference weight of 5 instead of 0, measure: gfvd, arm: "5.0", against: "0.0"}
  - {subject: a temporal-difference weight of 20 instead of 5, measure: gfvd, arm: "20.0", against: "5.0"}
