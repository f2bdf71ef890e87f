# The paper's claim on your videos: does a denoiser learn the latents of a predictive VAE better? Nothing is fitted or built in.
# Run: pvvae study configs/studies/prediction.yaml videos=DIR size=small
# backbone=vit takes the Transformer. camera_motion=1 adds pans and zooms, which videos from a fixed camera need.
# size=mini and videos=toy:balls each follow another design, which is further down in this file.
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
  ceiling: {stage: continued, value: reconstruction_motion_explained, label: by reconstructions, better: higher}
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
with_size:
  # The paper's own protocol: fine-tuned decoders, and samples from noise. Allow 10 to 15 core-hours.
  # Rows, measures, claims and seeds were fixed before the runs. Latte's recipe was chosen on the baseline's latents alone (docs/results/latte-recipe).
  mini:
    note: >-
      Each row trains the paper's VAE from random weights, and fine-tunes its decoder in the same way. The same Latte then learns its latents,
      without classes or given frames. Every seed has its own VAE. The clips have 32 pixels, and any camera motion that was added is synthetic.
      The main measure is gFVD; read it beside the FVD of reconstructions. Steadiness is 1 if samples keep their velocity; read it beside their
      speed. The positive control has the latents of the first row, recoded losslessly but nonlinearly. The last row drops the same groups as the
      paper's objective, but its loss ignores their frames.
    variables: {backbone: vit, camera_motion: 1.0}
    seeds: [0, 1, 2, 3]
    pipelines: [runs/vit]        # the second row's VAE of seed 0 is the pipeline's
    sizes: null
    stages:
      clips: null
      continued: null
      images:
        set: {data.held_out: "{held_out}"}
      vae:
        set: &moving {data.held_out: "{held_out}", data.camera_motion: "{camera_motion}", data.held_out_camera_motion: "{camera_motion}"}
      decoder:
        config: configs/cnn/decoder_finetune.yaml
        set: {<<: *moving, init: $vae}
      rebuilt:
        config: configs/cnn/evaluate_reconstruction.yaml
        set: {vae: $decoder, predictor: $vae, controls: true, added_camera_motion: "{camera_motion}"}
      latents:
        set: {known: null, held_out: "{held_out}"}
      latte:
        set: {steps: 2500, denoiser.depth: 8, history: 0.0, history_groups: null, early: {num: 0, batch: 4, known: null, real: null, real_features: null}}
      samples:
        config: configs/cnn/generate.yaml
        set: {latte: $latte, vae: $decoder, num: 512}
      generated:
        config: configs/cnn/evaluate_generation.yaml
        set: {samples: $samples, num: 512, controls: true, added_camera_motion: "{camera_motion}", real_features: runs/studies/features}
    factors:
      latents:
        Paper's objective: {continued: null}
        Dropped but not predicted:
          vae: {objective.weight_predicted: 0.0}
    added:
      stages:
        continued: null
        watched:                 # the real clips of Latte's validations, with the same camera motion as its latents
          config: configs/shared/add_camera_motion.yaml
          set: {train: null, held_out: "{held_out}", num_held_out: 128, repeat: true, camera_motion: "{camera_motion}"}
          common: true
        latte:
          set:
            early: {num: 128, batch: 16, real: $watched/held_out, vae: $decoder, fvd_side: 64, sampler: {steps: 20}, real_features: runs/studies/features}
        generated: {set: {judges: [motion]}}
      measures:
        motion_distance: {stage: generated}
        early_gfvd: {stage: latte, of: held_out, value: fvd, label: gFVD in training, optional: true}
    answer: {y: gfvd}
    measures:
      gfvd: {stage: generated, value: fvd}
      steadiness: {stage: generated, value: steadiness}
      real_steadiness: {stage: generated, value: real_steadiness, label: steadiness of real clips, better: higher}
      speed: {stage: generated, value: speed, better: higher}   # as long as it is below that of real clips
      real_speed: {stage: generated, value: real_speed, label: speed of real clips, better: higher}
      prediction: {stage: rebuilt, value: predicted_motion_explained}
      psnr: {stage: rebuilt, of: null, value: psnr}
      pca: {stage: rebuilt, of: null, value: pca_psnr}
      motion: null
      ceiling: null
      frozen: null
      early_motion: null
      early_gfvd: null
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
with_balls:
  # The claim about speed, in a synthetic world with exact scores. docs/balls.md explains the analysis.
  note: >-
    The clips are synthetic bouncing balls, so the result need not carry over to real video. Each row trains the paper's VAE from random weights, and
    fine-tunes its decoder in the same way. The same Latte then learns its latents at a constant rate, and samples from noise at every validation.
    The main measure is the number of steps that it needs to reach the baseline's final path error; the paper reports 52% fewer. Every seed has its own VAE.
    The positive control has the latents of the first row, recoded losslessly but nonlinearly.
  variables: {backbone: vit}
  seeds: [1, 2, 3, 4, 5]         # seed 0 is left for choosing the recipe
  added: null
  stages:
    clips: null
    continued: null
    images:
      set: {data.held_out: "{held_out}"}
    vae:                         # the paper's dropping ratio, whatever the size has
      set: {data.held_out: "{held_out}", objective.max_drop_ratio: 1.0}
    decoder:
      config: configs/cnn/decoder_finetune.yaml
      set: {init: $vae, held_out.clips: 128}
    latents:
      set: {known: null, crops: null, held_out: "{held_out}"}
    latte:
      set:
        history: 0.0
        history_groups: null
        optimizer.schedule: constant   # a cooldown would move every row's best scores to its last steps
        early: {num: 1024, batch: 32, known: null, real: null, vae: $decoder, fvd: false, real_features: null}
        # A placeholder is filled in only where it is the whole value of a key.
        early.real: "{held_out}"
  sizes:
    tiny: null
    mini:                        # docs/results/balls-recipe.md has the runs that chose Latte's recipe and the control
      latte: {loop.evaluate_every: 250, loop.log_every: 50}
  factors:
    latents:
      Paper's objective: {continued: null}
      Recoded control:           # at 2.0, Latte draws no ball for so long that the steps cannot be compared
        latte: {recoding: 0.5}
      Differences only:
        vae: {objective.max_drop_ratio: 0.0}
      Dropped but not predicted:
        vae: {objective.weight_predicted: 0.0}
  answer: {kind: curves, y: path, by: latents, steps: true}
  measures:
    path: {stage: latte, of: held_out, value: path_error, label: path error}
    velocity: {stage: latte, of: held_out, value: velocity_error, label: velocity error}
    roundness: {stage: latte, of: held_out, value: roundness, label: roundness}
    good: {stage: latte, of: held_out, value: good_clips, label: share of good clips}
    speed: {stage: latte, of: held_out, value: ball_speed, label: speed, better: higher}   # as long as it is below the real 1.75
    floor: {stage: latte, of: held_out, value: reconstruction_path_error, label: path error of reconstructions}
    position: {stage: vae, of: held_out, value: position_error}
    psnr: {stage: decoder}
    pca: {stage: decoder}
    motion: null
    ceiling: null
    gfvd: null
    frozen: null
    prediction: null
    early_motion: null
    early_gfvd: null
  claims:
    - {subject: The paper's objective, measure: path, arm: Paper's objective}
    - {subject: Prediction, measure: path, arm: Paper's objective, against: Differences only}
    - {subject: Predicting the dropped groups, measure: path, arm: Paper's objective, against: Dropped but not predicted}
    - {subject: recoding the latents, measure: path, arm: Recoded control, expected: worse}
