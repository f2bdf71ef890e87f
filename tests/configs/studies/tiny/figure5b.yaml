# Figure 5b at tiny size: data scaling with and without prediction, on scenes: six nested subsets of 2,048.
# Every VAE begins from scratch: an image stage would have seen more scenes than its subset.
# Run: pvvae study tests/configs/studies/tiny/figure5b.yaml
extends: base.yaml
title: "Figure 5b at tiny size: data scaling"
folder: runs/studies/tiny/figure5b
note: >-
  Scenes of 17 x 32 x 32 of plain pictures (--texel 6); 640 steps of 8 clips for every size, so small subsets are repeated more often, and
  the page says how often. Latte learns all 1,024 scenes of another seed, whatever the VAE has seen.
  FVD of 96 samples against 96 scenes, and of 96 other scenes against themselves rebuilt: compare curves, not papers.
stages:                        # of plain pictures, so that what moves is drawn soon and motion is what is left
  pool:
    command: "pvvae data scenes --out {run} --clips 2048 --seed 2 --size 32x32 --frames 17 --texel 6 --speed 1.5"
  scenes:
    command: "pvvae data scenes --out {run} --clips {clips} --seed 0 --size 32x32 --frames {frames} --texel 6 --speed 1.5"
  unseen:
    command: "pvvae data scenes --out {run} --clips 128 --seed 1 --size 32x32 --frames {frames} --texel 6 --speed 1.5"
  subset:
    command: "pvvae data subset {pool} --fraction {fraction} --seed 0 --out {run}"
    set: {pool: $pool}
  vae: {set: {init: null, data.train: $subset, steps: 640}}
  latte: {set: {steps: 400}}
  samples: {set: {num: 96, vae: $vae, sampler.steps: 25}}
  generated: {set: {num: 96}}
  rebuilt: {set: {vae: $vae, num: 96}}
answer: {kind: scaling, x: unique_samples, y: gfvd, by: objective}
factors:
  data:
    1/32: {subset: {fraction: 1/32}}
    1/16: {subset: {fraction: 1/16}}
    1/8: {subset: {fraction: 1/8}}
    1/4: {subset: {fraction: 1/4}}
    1/2: {subset: {fraction: 1/2}}
    1: {subset: {fraction: 1}}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0}}
    Prediction: {}
seeds: [0, 1]
measures:
  gfvd: {stage: generated, value: fvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
  heldout: {stage: vae, of: held_out, value: mse}
claims:
  - {subject: prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: data}
  - {subject: prediction with all data, measure: gfvd, arm: {objective: Prediction, data: "1"}, against: {objective: Reconstruction, data: "1"}}
