# The paper's claim in miniature, under its own protocol: fine-tuned decoders, and samples from noise. Allow 10 to 15 core-hours.
# Run: pvvae study configs/studies/prediction/mini.yaml videos=DIR
# Rows, measures, claims and seeds were fixed before the runs. Latte's recipe was chosen on the baseline's latents alone (docs/results/latte-recipe).
title: "Does prediction make latents easier to learn?"
folder: runs/studies/prediction/mini
note: >-
  Each row trains the paper's VAE from random weights, and fine-tunes its decoder in the same way. The same Latte then learns its latents,
  without classes or given frames. Every seed has its own VAE. The clips have 32 pixels, and any camera motion that was added is synthetic.
  The main measure is gFVD; read it beside the FVD of reconstructions. Steadiness is 1 if samples keep their velocity; read it beside their
  speed. The positive control has the latents of the first row, recoded losslessly but nonlinearly. The last row drops the same groups as the
  paper's objective, but its loss ignores their frames.
variables: {videos: data/mine, size: mini, backbone: vit, camera_motion: 1.0}
seeds: [0, 1, 2, 3]
pipelines: [runs/vit]            # the second row's VAE of seed 0 is the pipeline's
stages:
  images:
    config: configs/cnn/image_pretrain.yaml
    set: {data.held_out: "{held_out}"}
  vae:
    config: configs/cnn/predictive.yaml
    set: &moving {init: $images, data.held_out: "{held_out}", data.camera_motion: "{camera_motion}", data.held_out_camera_motion: "{camera_motion}"}
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae, held_out: "{held_out}", crops: 2, camera_motion: "{camera_motion}"}
  latte:
    config: configs/cnn/latte.yaml
    set: {latents: $latents, steps: 2500, denoiser.num_classes: 0, denoiser.depth: 8, history: 0.0, early: {num: 0, batch: 4}}
  decoder:
    config: configs/cnn/decoder_finetune.yaml
    set: {<<: *moving, init: $vae}
  rebuilt:
    config: configs/cnn/evaluate_reconstruction.yaml
    set: {vae: $decoder, predictor: $vae, controls: true, added_camera_motion: "{camera_motion}"}
  samples:
    config: configs/cnn/generate.yaml
    set: {latte: $latte, vae: $decoder, num: 512}
  generated:
    config: configs/cnn/evaluate_generation.yaml
    set: {samples: $samples, num: 512, controls: true, added_camera_motion: "{camera_motion}", real_features: runs/studies/features}
factors:
  latents:
    Reconstruction only:         # the baseline of Table 4
      vae: &baseline {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Paper's objective: {}
    Recoded control:
      vae: *baseline
      latte: {recoding: 2.0}
    Dropped but not predicted:
      vae: {objective.weight_predicted: 0.0}
answer: {kind: benchmark, y: gfvd, summary: true}
measures:
  gfvd: {stage: generated, value: fvd}
  prediction: {stage: rebuilt, value: predicted_motion_explained, optional: true}
  psnr: {stage: rebuilt, value: psnr}
  pca: {stage: rebuilt, value: pca_psnr, better: higher, optional: true}
  steadiness: {stage: generated, value: steadiness}
  real_steadiness: {stage: generated, value: real_steadiness, label: steadiness of real clips, better: higher}
  speed: {stage: generated, value: speed, better: higher}   # as long as it is below that of real clips
  real_speed: {stage: generated, value: real_speed, label: speed of real clips, better: higher}
claims:
  - {subject: The paper's objective, measure: gfvd, arm: Paper's objective}
  - {subject: The paper's objective, measure: steadiness, arm: Paper's objective}
  - {subject: The paper's objective, measure: speed, arm: Paper's objective}
  - {subject: Predicting the dropped groups, measure: gfvd, arm: Paper's objective, against: Dropped but not predicted}
  - {subject: Predicting the dropped groups, measure: steadiness, arm: Paper's objective, against: Dropped but not predicted}
  - {subject: Predicting the dropped groups, measure: speed, arm: Paper's objective, against: Dropped but not predicted}
  - {subject: recoding the latents, measure: gfvd, arm: Recoded control, expected: worse}
  - {subject: recoding the latents, measure: steadiness, arm: Recoded control, expected: worse}
  - {subject: recoding the latents, measure: speed, arm: Recoded control, expected: worse}
added:                           # a study that began without these keeps its runs
  stages:
    watched:                 # the real clips of Latte's validations, with the same camera motion as its latents
      config: configs/shared/add_camera_motion.yaml
      set: {train: null, held_out: "{held_out}", num_held_out: 128, repeat: true, camera_motion: "{camera_motion}"}
      common: true
    latte:
      set:
        early.motion: true
        early: {num: 128, batch: 16, real: $watched/held_out, vae: $decoder, fvd_side: 64, sampler: {steps: 20}, real_features: runs/studies/features}
    generated: {set: {judges: [motion]}}
  measures:
    motion_distance: {stage: generated, value: motion_distance, optional: true}
    early_motion_distance: {stage: latte, of: held_out, value: motion_distance, label: motion distance in training, optional: true}
    early_gfvd: {stage: latte, of: held_out, value: fvd, label: gFVD in training, optional: true}
