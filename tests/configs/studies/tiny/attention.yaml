# Ours, at tiny size: does the Transformer see all groups, or those before? On scenes.
# Run: pvvae study tests/configs/studies/tiny/attention.yaml
extends: from_scratch.yaml
title: "Full or block-causal attention, at tiny size"
folder: runs/studies/tiny/attention
note: >-
  VAEs of 640 steps from scratch, with prediction: an image stage would hide what they differ in ("when prediction lowers gFVD").
  Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN.
  FVD of 96 samples against 96 scenes: compare rows, not papers.
factors:
  attention:
    block-causal: {}
    full: {vae: {backbone.attention: full}}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: full attention instead of block-causal, measure: gfvd, arm: full, against: block-causal}
  - {subject: full attention instead of block-causal, measure: psnr, arm: full, against: block-causal}
