# The positive control of ../study.yaml: can the track distance tell harder latents through a fresh decoder?
# It was added after that study's result was known. It passes if its final track distance is clearly worse than the baseline's.
# Run, in the checkout: pvvae study docs/results/decoder-sky/control/study.yaml folder=runs/studies/decoder-sky-control
extends: ../study.yaml
title: "Do fresh decoders show that recoded latents are harder to learn?"
folder: docs/results/decoder-sky/control
shares: [runs/studies/prediction/footage, runs/studies/decoder-sky]
seeds: [3, 4, 5]
factors:
  latents:
    Paper's objective: null
    Recoded control:
      vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
      latte: {recoding: 0.5}
claims:
  - {subject: recoding the latents, measure: tracks, arm: Recoded control, expected: worse}
