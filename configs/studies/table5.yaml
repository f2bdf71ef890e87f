# Table 5: the maximum dropping ratio.
# In the paper, by ratio: gFVD 159.82, 154.06, 146.37; KVD 14.67, 16.93, 14.52; IS 69.35, 70.27, 69.72 (Table 5).
# Run: pvvae study configs/studies/table5.yaml
# stages.generated.set.c3d=FILE adds the Inception Score (pvvae weights).
extends: base.yaml
title: "Table 5: maximum dropping ratio"
folder: runs/studies/table5
paper:
  50%: {gfvd: 159.82, kvd: 14.67, is: 69.35}
  75%: {gfvd: 154.06, kvd: 16.93, is: 70.27}
  100%: {gfvd: 146.37, kvd: 14.52, is: 69.72}
factors:
  ratio:
    50%: {vae: {objective.max_drop_ratio: 0.5}}
    75%: {vae: {objective.max_drop_ratio: 0.75}}
    100%: {vae: {objective.max_drop_ratio: 1.0}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  is: {stage: generated, value: is_c3d_ucf101, optional: true}
claims:
  - {subject: dropping up to 100% instead of 50%, measure: gfvd, arm: 100%, against: 50%}
  - {subject: dropping up to 75% instead of 50%, measure: gfvd, arm: 75%, against: 50%}
