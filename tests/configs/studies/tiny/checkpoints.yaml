# Figure 5a over checkpoints, at tiny size: as a VAE learns, do its predictions and the samples from its latents improve together?
# Run: pvvae study tests/configs/studies/tiny/checkpoints.yaml
extends: from_scratch.yaml
title: "Figure 5a over checkpoints, at tiny size"
folder: runs/studies/tiny/checkpoints
note: >-
  The VAEs of 1,280 steps of "when prediction lowers gFVD", looked at on the way, after 300 steps, and at their end, each with a
  Latte of its own. Scenes of 17 x 32 x 32 of plain pictures. FVD of 96 samples against 96 scenes: compare rows, not papers.
stages:
  vae: {set: {steps: 1280}}
  checkpoint:
    command: "pvvae export {vae} {run} --format pretrained --step {step}"
    set: {vae: $vae}
answer: {kind: correlation, x: predicted, y: gfvd, by: objective}
factors:
  checkpoint:
    300 steps:
      checkpoint: {step: 300}
      latents: {vae: $checkpoint}
      samples: {vae: $checkpoint}
      rebuilt: {vae: $checkpoint, predictor: $checkpoint}
    1280 steps: {}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0}}
    Prediction: {}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: checkpoint}
