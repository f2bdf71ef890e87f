# The paper's Table 5 on bouncing balls. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/table5-balls/study.yaml folder=runs/studies/table5-balls "shares=[runs/studies/figure5b-balls]"
extends: ../../../configs/studies/table5.yaml
folder: docs/results/table5-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls, and every row has the recipe of size=mini. The positive control has the latents of the row 100%,
  recoded losslessly but nonlinearly.
variables: {videos: "toy:balls", size: mini, backbone: vit}
factors:
  ratio:
    Recoded control: {vae: {objective.max_drop_ratio: 1.0}, latte: {recoding: 0.5}}
measures:
  psnr: {stage: rebuilt, value: psnr}
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
  position: {stage: rebuilt, value: position_error}
claims:
  - {subject: Dropping up to 100% instead of 50%, measure: gfvd, arm: 100%, against: 50%}
  - {subject: Dropping up to 75% instead of 50%, measure: gfvd, arm: 75%, against: 50%}
  - {subject: recoding the latents, measure: gfvd, arm: Recoded control, against: 100%, expected: worse}
