# Figure 5b: data scaling with and without prediction. Ours: seven nested subsets, steps the same for all; the paper names neither.
# Run: pvvae study configs/studies/figure5b.yaml
# It plans 185 runs. "subsets=[32, 512, all]" chooses other sizes. Latte always learns from all videos.
# To learn what more of your own videos would gain, use data_size.yaml.
extends: base.yaml
title: "Figure 5b: data scaling"
folder: runs/studies/figure5b
stages:
  subset:                      # the small lie within the large; the image stage is the same for all
    command: "pvvae data subset data/kinetics400/train --fraction {fraction} --seed 0 --out {run}"
  vae: {set: {data.train: $subset}}
answer: {kind: scaling, x: unique_samples, y: gfvd, by: objective}
factors:
  data:
    1/64: {subset: {fraction: 1/64}}
    1/32: {subset: {fraction: 1/32}}
    1/16: {subset: {fraction: 1/16}}
    1/8: {subset: {fraction: 1/8}}
    1/4: {subset: {fraction: 1/4}}
    1/2: {subset: {fraction: 1/2}}
    1: {subset: {fraction: 1}}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    Prediction: {}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  heldout: {stage: vae, of: held_out, value: mse}
claims:
  - {subject: prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: data}
  - {subject: prediction with all data, measure: gfvd, arm: {objective: Prediction, data: "1"}, against: {objective: Reconstruction, data: "1"}}
with_variables:                # subsets of whole videos, from which every stage of the VAE learns; one that would be empty is left out
  variables: {subsets: null, forecast: null}
  stages:
    subset:
      command: "pvvae data subset {clips} --fraction {fraction} --videos --seed 0 --out {run}"
      set: {clips: "{latents.train}"}
    images: {set: {data.train: $subset}}
    decoder: {set: {data.train: $subset}}
  answer: {x: videos}
  measures:                    # for Figure 5a; only balls have a position
    predicted: {stage: rebuilt, value: predicted_mse, optional: true}
    position: {stage: rebuilt, value: position_error, optional: true}
