# Ours, to understand Table 4 at tiny size: its three ways to train, each with a fine-tuned decoder.
# Run: pvvae study tests/configs/studies/tiny/equal_decoders.yaml
extends: base.yaml
title: "Table 4's rows at tiny size, with equal decoders"
folder: runs/studies/tiny/equal_decoders
note: >-
  Made when half of tiny Table 4 was there, and committed before its own runs. There FVD of samples lies just above
  rFVD, which differs between rows: so short a training with prediction rebuilds worse. If that hides what Latte
  gains, the difference should show where decoders are fine-tuned alike, and in Latte's loss on held-out latents.
factors:
  method:
    Baseline: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    + Predictive reconstruction: {vae: {objective.weight_diff: 0.0}}
    + Motion-aware objective: {}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  flow: {stage: latte, of: held_out, value: flow}
claims:
  - {subject: predictive reconstruction, measure: gfvd, arm: + Predictive reconstruction, against: Baseline}
  - {subject: predictive reconstruction, measure: flow, arm: + Predictive reconstruction, against: Baseline}
  - {subject: predictive reconstruction, measure: rfvd, arm: + Predictive reconstruction, against: Baseline}
  - {subject: the motion-aware objective, measure: gfvd, arm: + Motion-aware objective, against: + Predictive reconstruction}
