# Ours, at tiny size: what Latte gains from times that shift with the latents' dimension, in training, in sampling, and in both.
# Run: pvvae study tests/configs/studies/tiny/time_shift.yaml
# RAE (arXiv 2510.11690) shifts by s = sqrt(d / 4096), for images. Tiny latents have d = 1,280 elements, so its base gives s = 0.56,
# towards the data; a base of 64 gives s = 4.47, that of the paper's latents of 17 x 256 x 256 at RAE's base (81,920 / 4,096 = 1,280 / 64).
extends: from_scratch.yaml
title: "Time shift by the latents' dimension, at tiny size"
folder: runs/studies/tiny/time_shift
note: >-
  Committed before its first run. The predictive VAEs of "when prediction lowers gFVD", one Latte for each law of training. Scenes of 17 x 32 x 32 of
  plain pictures, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN. FVD of 96 samples against 96 scenes: compare
  rows, not papers.
factors:
  learned:
    No shift: {}
    "d / 4096 (s = 0.56)": {latte: {time_shift: 4096}}
    "d / 64 (s = 4.47)": {latte: {time_shift: 64}}
  sampled:
    No shift: {}
    "d / 4096 (s = 0.56)": {samples: {sampler.time_shift: 4096}}
    "d / 64 (s = 4.47)": {samples: {sampler.time_shift: 64}}
cells:                         # what a claim needs: the shift in both, in one, and in none
  - {}
  - {learned: "d / 64 (s = 4.47)", sampled: "d / 64 (s = 4.47)"}
  - {learned: "d / 64 (s = 4.47)"}
  - {sampled: "d / 64 (s = 4.47)"}
  - {learned: "d / 4096 (s = 0.56)", sampled: "d / 4096 (s = 0.56)"}
measures:
  gfvd: {stage: generated, value: fvd}
  flow: {stage: latte, of: held_out, value: flow}
costs: null                    # decoders are equal
claims:
  - subject: "a shift of s = 4.47 in training and sampling"
    measure: gfvd
    arm: {learned: "d / 64 (s = 4.47)", sampled: "d / 64 (s = 4.47)"}
    against: {}
  - {subject: "a shift of s = 4.47 in training", measure: gfvd, arm: {learned: "d / 64 (s = 4.47)"}, against: {}}
  - {subject: "a shift of s = 4.47 in sampling", measure: gfvd, arm: {sampled: "d / 64 (s = 4.47)"}, against: {}}
  - subject: RAE's own base in training and sampling
    measure: gfvd
    arm: {learned: "d / 4096 (s = 0.56)", sampled: "d / 4096 (s = 0.56)"}
    against: {}
