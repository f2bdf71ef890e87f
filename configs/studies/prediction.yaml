# The paper's claim on your videos: does a denoiser learn the latents of a predictive VAE better? Nothing is fitted or built in.
# Run: pvvae study configs/studies/prediction.yaml videos=DIR size=small
# backbone=vit takes the Transformer. camera_motion=1 adds pans and zooms, which videos from a fixed camera need.
# size=mini and videos=toy:balls each select another experiment, whose file takes the place of this one. At size=mini, footage is used
# as it is, and camera_motion=1 selects an experiment on synthetic camera motion instead.
title: "Does prediction make latents easier to learn?"
folder: runs/studies/prediction
note: >-
  Each row trains the paper's VAE from random weights, and then the same Latte on its latents. Latte continues held-out clips from 5 frames.
  The main measure is motion explained, where a frozen frame scores 0. The positive control has the latents of the first row, recoded
  losslessly but nonlinearly. No decoder is fine-tuned, so read gFVD beside the FVD of reconstructions. A VAE's step 0 is the end of image pretraining.
variables: {videos: data/mine, size: full, backbone: cnn, camera_motion: 0}
seeds: [0, 1, 2]
stages:
  clips:                         # the same held-out crops for every row, seed and measure
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 2048, repeat: true, camera_motion: "{camera_motion}"}
    common: true
  images:
    config: configs/cnn/image_pretrain.yaml
    set: {data.held_out: $clips/held_out}
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: $images, data.held_out: $clips/held_out, data.camera_motion: "{camera_motion}"}
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae, held_out: null, crops: 2, known: 2, camera_motion: "{camera_motion}"}
  latte:
    config: configs/cnn/latte.yaml
    set:
      latents: $latents
      denoiser.num_classes: 0
      history: 1.0
      history_groups: [2]
      early: {num: 256, batch: 16, known: 2, real: $clips/held_out, real_features: runs/studies/features}
  continued:
    config: configs/shared/evaluate_continuation.yaml
    set: {latte: $latte, clips: $clips/held_out, num: 2048, judges: [], real_features: runs/studies/features}
sizes:                           # what this study changes in a size of configs/sizes
  tiny:                          # about three times its steps, since Latte needs tens of thousands of clips to learn motion
    clips: {num_held_out: 256}
    vae: {steps: 1200, objective.gan_start: 1080, held_out.clips: 32, loop.evaluate_every: 400}
    latents: {num: 4096}
    latte: {steps: 2400, loop.evaluate_every: 400, early.num: 64, early.fvd_side: 64, early.sampler.steps: 10}
    continued: {num: 256, fvd_side: 64, sampler.steps: 10}
factors:
  latents:
    Reconstruction only:         # the baseline of Table 4
      vae: &baseline {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Paper's objective:
      continued: {predictor: $vae}
    Recoded control:
      vae: *baseline
      latte: {recoding: 2.0}
answer: {kind: benchmark, y: motion, summary: true}
measures:
  motion: {stage: continued, value: motion_explained}
  ceiling: {stage: continued, value: reconstruction_motion_explained, label: motion explained by reconstructions, better: higher}
  gfvd: {stage: continued, value: fvd}
  frozen: {stage: continued, value: frozen_fvd, label: FVD of a frozen frame}
  prediction: {stage: continued, value: predicted_motion_explained, optional: true}
  early_motion: {stage: latte, of: held_out, value: motion_explained, label: motion explained in training}
  early_gfvd: {stage: latte, of: held_out, value: fvd, label: gFVD in training}
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, better: higher, optional: true}
claims:
  - {subject: The paper's objective, measure: motion, arm: Paper's objective}
  - {subject: The paper's objective, measure: gfvd, arm: Paper's objective}
  - {subject: recoding the latents, measure: motion, arm: Recoded control, expected: worse}
added:                           # a study that began without these keeps its runs
  stages:
    latte: {set: {early.motion: true}}
    continued: {set: {judges: [motion]}}
  measures:
    motion_distance: {stage: continued, value: motion_distance, optional: true}
    early_motion_distance: {stage: latte, of: held_out, value: motion_distance, label: motion distance in training, optional: true}
with_size: {mini: configs/studies/prediction/mini.yaml}
with_footage: {mini: configs/studies/prediction/footage.yaml}
with_balls: configs/studies/prediction/balls.yaml
