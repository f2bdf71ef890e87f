# Figure 5b at tiny size on packaged real clips: five nested subsets of 24, with and without prediction.
# Run: pvvae study tests/configs/studies/tiny/clips/figure5b.yaml
extends: [../base.yaml, data.yaml]
title: "Figure 5b at tiny size, on packaged clips"
folder: runs/studies/tiny/clips/figure5b
note: >-
  Packaged clips of 17 x 32 x 32; 300 steps of 8 clips for every size, so all subsets are repeated many times, and
  the page says how often. Latte learns all 24, whatever the VAE has seen. What is fitted is the error on 11 clips of
  another video: FVD of 24 samples against the 24 clips says little.
stages:
  subset:
    command: "pvvae data subset {pool} --fraction {fraction} --seed 0 --out {run}"
    set: {pool: $clips/train}
  vae: {set: {init: null, data.train: $subset, steps: 300}}
  latte: {set: {steps: 200}}
  samples: {set: {vae: $vae, sampler.steps: 25}}
  rebuilt: {set: {vae: $vae}}
answer: {kind: scaling, x: unique_samples, y: heldout, by: objective}
factors:
  data:
    1/8: {subset: {fraction: 1/8}}
    1/4: {subset: {fraction: 1/4}}
    1/2: {subset: {fraction: 1/2}}
    3/4: {subset: {fraction: 3/4}}
    1: {subset: {fraction: 1}}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0}}
    Prediction: {}
seeds: [0, 1]
measures:
  heldout: {stage: vae, of: held_out, value: mse}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
  psnr: {stage: rebuilt, value: psnr}
  gfvd: {stage: generated, value: fvd}
claims:
  - {subject: prediction, measure: predicted, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: data}
  - {subject: prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: data}
