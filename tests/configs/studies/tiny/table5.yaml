# Table 5 at tiny size: the maximum dropping ratio, on scenes.
# Run: pvvae study tests/configs/studies/tiny/table5.yaml
extends: base.yaml
title: "Table 5 at tiny size: maximum dropping ratio"
folder: runs/studies/tiny/table5
note: >-
  Scenes of 17 x 32 x 32, 1,024 to learn from unless it is said otherwise; a Transformer of 2.5M parameters
  and a Latte of 1.3M; no GAN. FVD of 192 samples against 192 scenes: compare rows, not papers.
factors:
  ratio:
    50%: {vae: {objective.max_drop_ratio: 0.5}}
    75%: {vae: {objective.max_drop_ratio: 0.75}}
    100%: {}
seeds: [0, 1]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: dropping up to 100% instead of 50%, measure: gfvd, arm: 100%, against: 50%}
  - {subject: dropping up to 75% instead of 50%, measure: gfvd, arm: 75%, against: 50%}
