# The paper's Figures 5c and 5d, from the outcomes of study.yaml. This analysis was committed when 14 of the 30 outcomes were known.
# Run, in the checkout: pvvae study docs/results/figure5b-balls/figure5cd.yaml --report --out report/figure5cd
# The verdicts come from the VAEs that learned from all clips.
extends: study.yaml
title: "Figures 5c and 5d: distances between latent frames"
answer: {kind: scaling, y: ltd}
measures:
  ltd: {label: distance between adjacent latent frames}
claims:
  - {subject: Prediction with all clips, measure: ltd, arm: {objective: Prediction, data: all}, against: {objective: Reconstruction, data: all}}
  - {subject: Prediction with all clips, measure: ltd_4, arm: {objective: Prediction, data: all}, against: {objective: Reconstruction, data: all}}
