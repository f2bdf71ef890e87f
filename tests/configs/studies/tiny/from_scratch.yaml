# What the tiny studies of video alone have in common: VAEs that begin from nothing, on scenes of plain pictures.
# "When prediction lowers gFVD" found that an image stage hides what a video stage changes in latents, so these have none.
# A run takes seven minutes of one core; VAEs of earlier studies are taken from there where they are.
extends: base.yaml
shares: [runs/studies/tiny/when]
stages:
  scenes:
    command: "pvvae data scenes --out {run} --clips {clips} --seed 0 --size 32x32 --frames {frames} --texel 6 --speed 1.5"
  unseen:
    command: "pvvae data scenes --out {run} --clips 128 --seed 1 --size 32x32 --frames {frames} --texel 6 --speed 1.5"
  vae: {set: {init: null, steps: 640, loop.keep_last: 8}}   # all checkpoints: Figure 5a looks at them on the way
  latte: {set: {steps: 400}}
  samples: {set: {num: 96, vae: $vae, sampler.steps: 25}}
  generated: {set: {num: 96}}
  rebuilt: {set: {vae: $vae}}
seeds: [0, 1, 2]
