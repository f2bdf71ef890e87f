# The paper's Figure 5a, from the outcomes of study.yaml. This analysis was committed when 14 of the 30 outcomes were known.
# Run, in the checkout: pvvae study docs/results/figure5b-balls/figure5a.yaml --report --out report/figure5a
# As the paper seems to do, it compares the predictive VAEs of all sizes. The correlation is also given without the sizes at which a ball is lost.
# For that, add "subsets=[128, 512, 2048, all]" "claims=[]".
extends: study.yaml
title: "Figure 5a: prediction and generation"
answer: {kind: correlation, x: predicted, y: path, by: ""}
factors:
  objective: {Reconstruction: null}
claims:
  - {subject: training the VAE on only 32 clips, measure: gfvd, arm: {data: 32 videos}, against: {data: all}, expected: worse}
