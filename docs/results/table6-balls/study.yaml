# The paper's Table 6 on bouncing balls. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/table6-balls/study.yaml folder=runs/studies/table6-balls "shares=[runs/studies/figure5b-balls, runs/studies/table5-balls]"
extends: ../../../configs/studies/table6.yaml
folder: docs/results/table6-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls, and every row has the recipe of size=mini, with the paper's dropping ratio. The positive control has the
  latents of the learnable pad, recoded losslessly but nonlinearly.
variables: {videos: "toy:balls", size: mini, backbone: vit}
stages:
  vae: {set: {objective.max_drop_ratio: 1.0}}
factors:
  pad:
    Recoded control: {latte: {recoding: 0.5}}
measures:
  psnr: {stage: rebuilt, value: psnr}
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
  position: {stage: rebuilt, value: position_error}
claims:
  - {subject: The learnable pad, measure: gfvd, arm: Learnable, against: Gaussian}
  - {subject: recoding the latents, measure: gfvd, arm: Recoded control, against: Learnable, expected: worse}
