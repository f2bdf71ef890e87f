# A pilot of recipes for latents that Latte learns sooner, on the validation clips of bouncing balls.
# Run, in the checkout: pvvae study docs/results/recipes-balls/study.yaml folder=runs/studies/recipes-balls --pilot
extends: ../../../configs/studies/prediction/balls.yaml
title: "Which recipe gives the latents that Latte learns soonest?"
folder: docs/results/recipes-balls
note: >-
  This pilot has one seed, and scores only validation clips. Each row has its own VAE, and a Latte for each time shift.
variables: {size: mini}
plugins: [../recipes-sky/padded_cells.py, ../recipes-sky/second_decoder.py]
score_on: validation
seeds: [0]
factors:
  latents:
    Reconstruction only: null
    Differences only: null
    Dropped but not predicted: null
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
      vae: {<<: *both, objective.masking: {name: padded_cells, drop: sample}}
      decoder: *both
    Causal attention:
      images: &causal {backbone.attention: block_causal}
      vae: *causal
      decoder: *causal
  time_shift:
    "40": {}
    "10": {latte: {time_shift: 10}}
claims: []
