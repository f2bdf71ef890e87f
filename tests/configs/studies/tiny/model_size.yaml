# Ours, at tiny size: three sizes of VAE at equal compute: parameters times steps are equal within 0.2%.
# Run: pvvae study tests/configs/studies/tiny/model_size.yaml
extends: from_scratch.yaml
title: "Model size at fixed compute, at tiny size"
folder: runs/studies/tiny/model_size
note: >-
  Transformers of three widths; small ones take more steps.
  VAEs of 640 steps from scratch, with prediction: an image stage would hide what they differ in ("when prediction lowers gFVD").
  Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; a Latte of 1.3M; no GAN.
  FVD of 96 samples against 96 scenes: compare rows, not papers.
factors:
  size:
    0.71M: {vae: {backbone.width: 96, steps: 2274}}
    2.5M: {}
    5.5M: {vae: {backbone.width: 288, steps: 297}}
baseline: {size: 2.5M}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: a VAE of 0.71M instead of 2.5M, measure: gfvd, arm: 0.71M, against: 2.5M}
  - {subject: a VAE of 5.5M instead of 2.5M, measure: gfvd, arm: 5.5M, against: 2.5M}
answer: {kind: pareto, x: parameters, y: gfvd}
