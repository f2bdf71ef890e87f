# A pilot of recipes for latents that Latte learns sooner, on the validation clips of flying objects.
# Run, in the checkout: pvvae study docs/results/recipes-sky/study.yaml folder=runs/studies/recipes-sky --pilot
extends: ../../../configs/studies/prediction/footage.yaml
title: "Which recipe gives the latents that Latte learns soonest?"
folder: docs/results/recipes-sky
note: >-
  This pilot has one seed, and scores only validation clips. Each row has its own VAE, and a Latte for each time shift.
variables: {videos: ../shared/video/sky.csv, prepare.files: ../shared/video/sky, size: mini, backbone: vit}
plugins: [padded_cells.py, second_decoder.py]
score_on: validation
seeds: [0]
factors:
  latents:
    Differences only: null
    Recoded control: null
    Causal with cells:           # narrower, so that it has no more FLOPs
      images: &both {backbone: {attention: block_causal, head: cells, width: 128, heads: 4}}
      vae: *both
      decoder: *both
    With a second decoder:
      images: *both
      vae: {<<: *both, objective.regularizers: {second: {name: second_decoder, weight: 10}}}
      decoder: *both
    With padded cells:
      images: *both
      vae: {<<: *both, objective.masking: {name: padded_cells, max_drop_ratio: 0.75, drop: sample}}
      decoder: *both
    With more padded cells:
      images: *both
      vae: {<<: *both, objective.masking: {name: padded_cells, max_drop_ratio: 0.75, drop: sample, max_ratio: 1.0}}
      decoder: *both
  time_shift:
    "40": {}
    "10": {latte: {time_shift: 10}}
    "3": {latte: {time_shift: 3}}
claims: []
