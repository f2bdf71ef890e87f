# The last row of the paper's Table 4 on bouncing balls. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/table4-balls/study.yaml folder=runs/studies/table4-balls "shares=[runs/studies/table5-balls]"
# The study prediction-balls covers the table's other rows.
extends: ../../../configs/studies/table4.yaml
title: "Table 4: fine-tuning the decoder"
folder: docs/results/table4-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls. Both rows have the same VAE, with the recipe of size=mini and the paper's dropping ratio.
  The second row then trains its decoder for 200 more steps, without dropping frames.
variables: {videos: "toy:balls", size: mini, backbone: vit}
stages:
  vae: {set: {objective.max_drop_ratio: 1.0}}
  latents: null
  latte: null
  samples: null
  generated: null
factors:
  method: {Baseline: null, + Predictive reconstruction: null, + Decoder fine-tuning: {samples: null}}
measures:
  gfvd: null
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
claims:
  - {subject: Fine-tuning the decoder, measure: psnr, arm: + Decoder fine-tuning, against: + Motion-aware objective}
