# Ours, at tiny size: the length of the clips that the VAE learns from; all are measured on 17 frames.
# Run: pvvae study tests/configs/studies/tiny/clip_length.yaml
extends: from_scratch.yaml
title: "Clip length, at tiny size"
folder: runs/studies/tiny/clip_length
note: >-
  VAEs of 640 steps from scratch, with prediction: an image stage would hide what they differ in ("when prediction lowers gFVD").
  Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN.
  FVD of 96 samples against 96 scenes: compare rows, not papers.
stages:
  long:                        # of the same kind and number, for clips that 17 frames have not
    command: "pvvae data scenes --out {run} --clips 1024 --seed 0 --size 32x32 --frames 33 --texel 6 --speed 1.5"
baseline: {frames: "17"}
factors:
  frames:                      # equal pixels a step, within 7%
    9: {vae: {data.buckets: [{frames: 9, height: 32, width: 32, batch: 16}]}}
    17: {}
    33: {vae: {data.train: $long, data.buckets: [{frames: 33, height: 32, width: 32, batch: 4}]}}
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: training on 9 frames instead of 17, measure: gfvd, arm: "9", against: "17"}
  - {subject: training on 33 frames instead of 17, measure: gfvd, arm: "33", against: "17"}
