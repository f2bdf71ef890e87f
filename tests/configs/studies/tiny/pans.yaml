# Table 4's first two rows at tiny size, where prediction can be learned in minutes: plain pictures that pan, five seeds.
# Run: pvvae study tests/configs/studies/tiny/pans.yaml
extends: base.yaml
title: "Table 4's first two rows at tiny size, on pans"
folder: runs/studies/tiny/pans
note: >-
  Pans of 17 x 32 x 32 over plain pictures (--texel 6 --sprites 0), 2,048 to learn from; a Transformer of 2.5M
  parameters, 2,500 steps, and a Latte of 1.3M; no GAN. In tiny Table 4 VAEs hardly predict better than the last
  frame repeated. What moves here and how long it is learned was chosen, before this file's first run, by that error alone,
  of four VAEs on scenes of other seeds. FVD of 128 samples against 128 scenes: compare rows, not papers.
stages:
  scenes:
    command: "pvvae data scenes --out {run} --clips {clips} --seed 0 --size 32x32 --frames {frames} --texel 6 --speed 1.5 --sprites 0 --kinds pan"
    set: {clips: 2048}
  unseen:
    command: "pvvae data scenes --out {run} --clips 128 --seed 1 --size 32x32 --frames {frames} --texel 6 --speed 1.5 --sprites 0 --kinds pan"
  vae: {set: {steps: 2500}}
  latte: {set: {steps: 1000, denoiser.num_classes: 1}}
  samples: {set: {vae: $vae, num: 128}}
  generated: {set: {num: 128}}
  rebuilt: {set: {vae: $vae}}
factors:
  method:
    Baseline: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    + Predictive reconstruction: {vae: {objective.weight_diff: 0.0}}
seeds: [0, 1, 2, 3, 4]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
  ltd: {stage: rebuilt, value: latent_distance.adjacent_median}
  flow: {stage: latte, of: held_out, value: flow}
claims:
  - {subject: predictive reconstruction, measure: gfvd, arm: + Predictive reconstruction, against: Baseline}
  - {subject: predictive reconstruction, measure: psnr, arm: + Predictive reconstruction, against: Baseline}
