# Ours: the length of the clips that the VAE learns from; all are measured on 17 frames.
# Run: pvvae study configs/studies/clip_length.yaml
extends: base.yaml
title: "Clip length"
folder: runs/studies/clip_length
baseline: {frames: "17"}
factors:
  frames:                        # equal pixels a step; 33 frames at 512 have twice as many
    9: {vae: {data.buckets: [{frames: 9, height: 256, width: 256, batch: 8}, {frames: 9, height: 512, width: 512, batch: 2}]}}
    17: {}
    33: {vae: {data.buckets: [{frames: 33, height: 256, width: 256, batch: 2}, {frames: 33, height: 512, width: 512, batch: 1}]}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
claims:
  - {subject: training on 9 frames instead of 17, measure: gfvd, arm: "9", against: "17"}
  - {subject: training on 33 frames instead of 17, measure: gfvd, arm: "33", against: "17"}
with_variables:                # the size's buckets at these lengths, with about equal pixels a step
  factors:
    frames:
      9: {vae: {data.buckets: null, clip_frames: 9}}
      17: {vae: {clip_frames: 17}}
      33: {vae: {data.buckets: null, clip_frames: 33}}
