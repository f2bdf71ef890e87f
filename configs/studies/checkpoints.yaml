# Figure 5a over checkpoints: as a VAE learns, do its predictions and the samples from its latents improve together?
# Run: pvvae study configs/studies/checkpoints.yaml
# Table 4's VAEs keep their last checkpoints alone, so these are trained anew, from its image stage, and keep one of every 10,000 steps.
extends: base.yaml
title: "Figure 5a over checkpoints"
folder: runs/studies/checkpoints
stages:
  vae: {set: {loop.checkpoint_every: 10000, loop.keep_last: 20}}   # a run that is stopped on the way saves others too
  checkpoint:
    command: "pvvae export {vae} {run} --format pretrained --step {step}"
    set: {vae: $vae}
  latents: {set: {vae: $checkpoint}}
  samples: {set: {vae: $checkpoint}}
  rebuilt: {set: {vae: $checkpoint, predictor: $checkpoint}}
answer: {kind: correlation, x: predicted, y: gfvd, by: objective}
factors:
  checkpoint:
    10K steps: {checkpoint: {step: 10000}}
    30K steps: {checkpoint: {step: 30000}}
    50K steps: {checkpoint: {step: 50000}}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    Prediction: {}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
claims:
  - {subject: prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: checkpoint}
with_variables:
  stages:
    vae: {set: {loop.checkpoint_every: "{0.2 * steps}"}}
  factors:
    checkpoint:
      10K steps: null
      30K steps: null
      50K steps: null
      20% of the steps: {checkpoint: {step: "{0.2 * vae.steps}"}}
      60% of the steps: {checkpoint: {step: "{0.6 * vae.steps}"}}
      all steps: {checkpoint: {step: "{vae.steps}"}}
