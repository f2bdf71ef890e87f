# Table 6 at tiny size: what stands in for a dropped group, on scenes.
# Run: pvvae study tests/configs/studies/tiny/table6.yaml
extends: base.yaml
title: "Table 6 at tiny size: padding of latents"
folder: runs/studies/tiny/table6
note: >-
  Scenes of 17 x 32 x 32, 1,024 to learn from unless it is said otherwise; a Transformer of 2.5M parameters
  and a Latte of 1.3M; no GAN. FVD of 192 samples against 192 scenes: compare rows, not papers.
factors:
  pad:
    Gaussian: {vae: {pad: gaussian}, decoder: {pad: gaussian}}
    Learnable: {}
seeds: [0, 1]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: the learnable pad, measure: gfvd, arm: Learnable, against: Gaussian}
