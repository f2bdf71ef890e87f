# The paper's claim about speed, in a synthetic world with exact scores. docs/balls.md explains the analysis.
# Run: pvvae study configs/studies/prediction/balls.yaml size=mini
title: "Does prediction make latents easier to learn?"
folder: runs/studies/prediction/balls
note: >-
  The clips are synthetic bouncing balls, so the result need not carry over to real video. Each row trains the paper's VAE from random weights, and
  fine-tunes its decoder in the same way. The same Latte then learns its latents at a constant rate, and samples from noise at every validation.
  The main measure is the number of steps that it needs to reach the baseline's final path error. Every seed has its own VAE.
  The positive control has the latents of the first row, recoded losslessly but nonlinearly.
variables: {videos: "toy:balls", size: full, backbone: vit, camera_motion: 0}
seeds: [1, 2, 3, 4, 5]           # seed 0 is left for choosing the recipe
stages:
  images:
    config: configs/cnn/image_pretrain.yaml
    set: {data.held_out: "{held_out}"}
  vae:                           # the paper's dropping ratio, whatever the size has
    config: configs/cnn/predictive.yaml
    set: {init: $images, data.held_out: "{held_out}", data.camera_motion: "{camera_motion}", objective.max_drop_ratio: 1.0}
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae, held_out: "{held_out}", crops: null, camera_motion: "{camera_motion}"}
  latte:
    config: configs/cnn/latte.yaml
    set:
      latents: $latents
      denoiser.num_classes: 0
      history: 0.0
      optimizer.schedule: constant   # a cooldown would move every row's best scores to its last steps
      early: {num: 1024, batch: 32, vae: $decoder, fvd: false}
      # A placeholder is filled in only where it is the whole value of a key.
      early.real: "{held_out}"
  decoder:
    config: configs/cnn/decoder_finetune.yaml
    set: {init: $vae, held_out.clips: 128}
sizes:
  mini:                        # docs/results/prediction-balls/README.md has the runs that chose Latte's recipe and the control
    latte: {loop.evaluate_every: 250, loop.log_every: 50}
factors:
  latents:
    Reconstruction only:         # the baseline of Table 4
      vae: &baseline {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Paper's objective: {}
    Recoded control:           # at 2.0, Latte draws no ball for so long that the steps cannot be compared
      vae: *baseline
      latte: {recoding: 0.5}
    Differences only:
      vae: {objective.max_drop_ratio: 0.0}
    Dropped but not predicted:
      vae: {objective.weight_predicted: 0.0}
answer: {kind: curves, y: path, by: latents, steps: true, summary: true}
measures:
  psnr: {stage: decoder, of: held_out, value: psnr}
  pca: {stage: decoder, of: held_out, value: pca_psnr, better: higher, optional: true}
  path: {stage: latte, of: held_out, value: path_error, label: path error}
  velocity: {stage: latte, of: held_out, value: velocity_error, label: velocity error}
  roundness: {stage: latte, of: held_out, value: roundness, label: roundness}
  good: {stage: latte, of: held_out, value: good_clips, label: share of good clips}
  speed: {stage: latte, of: held_out, value: ball_speed, label: speed, better: higher}   # as long as it is below the real 1.75
  floor: {stage: latte, of: held_out, value: reconstruction_path_error, label: path error of reconstructions}
  position: {stage: vae, of: held_out, value: position_error}
claims:
  - {subject: The paper's objective, measure: path, arm: Paper's objective}
  - {subject: Prediction, measure: path, arm: Paper's objective, against: Differences only}
  - {subject: Predicting the dropped groups, measure: path, arm: Paper's objective, against: Dropped but not predicted}
  - {subject: recoding the latents, measure: path, arm: Recoded control, expected: worse}
