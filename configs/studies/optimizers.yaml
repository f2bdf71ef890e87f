# Muon against AdamW on your videos: the steps and GPU-hours that it saves, and how well a Latte learns the latents of each.
# Run: pvvae study configs/studies/optimizers.yaml videos=DIR size=small
# backbone=cnn takes the CNN. camera_motion=1 adds pans and zooms, which videos from a fixed camera need.
title: "Muon or AdamW"
folder: runs/studies/optimizers
note: >-
  Each VAE trains with the paper's objective from random weights, in one stage, so that its curve holds all of its training. Each optimizer
  gets the best rate of its own sweep, and Muon its default weight decay. One Latte recipe, with AdamW, then learns to continue clips from
  5 frames; the third row trains it with Muon instead. The positive control has Muon's latents, recoded losslessly but nonlinearly.
  No decoder is fine-tuned, so read gFVD beside the FVD of reconstructions.
variables: {videos: data/mine, size: full, backbone: vit, camera_motion: 0}
seeds: [0, 1, 2]
stages:
  clips:                         # the same held-out crops for every row, seed and measure
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 2048, repeat: true, camera_motion: "{camera_motion}"}
    common: true
  vae:
    config: configs/vit/predictive.yaml
    set: {init: null, data.held_out: $clips/held_out, data.camera_motion: "{camera_motion}", held_out.clips: 128}
    sweep: {quick_share: 0.5}
  latents:
    config: configs/vit/extract_latents.yaml
    set: {vae: $vae, held_out: null, crops: 2, known: 2, camera_motion: "{camera_motion}"}
  latte:
    config: configs/vit/latte.yaml
    set:
      latents: $latents
      denoiser.num_classes: 0
      history: 1.0
      history_groups: [2]
      early: {num: 256, batch: 16, known: 2, real: $clips/held_out, real_features: runs/studies/features}
    sweep: {}
  continued:
    config: configs/shared/evaluate_continuation.yaml
    set: {latte: $latte, clips: $clips/held_out, num: 2048, judges: [], real_features: runs/studies/features}
sizes:
  tiny:                          # the paper's 64 latent channels, and a Latte wide enough for them, on 32 pixels
    clips: {num_held_out: 256, height: 32, width: 32}
    vae:
      backbone.latent_channels: 64
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 16}]
      held_out.height: 32
      held_out.width: 32
      loop.evaluate_every: 40
    latents: {num: 4096, height: 32, width: 32}
    latte: {steps: 2400, denoiser.width: 256, loop.evaluate_every: 400, early.num: 64, early.fvd_side: 64, early.sampler.steps: 10}
    continued: {num: 256, height: 32, width: 32, fvd_side: 64, sampler.steps: 10}
  cnn_tiny:                      # room for 64 latent channels, and 8 channels for the last norm, which over 4 costs 0.8 dB
    vae: {backbone.encoder_channels: [4, 16, 32, 64, 128], backbone.decoder_channels: [8, 16, 32, 64, 64]}
  mini:                          # the size has Muon and no LPIPS, but the first row needs AdamW, and LPIPS is a measure
    clips: {num_held_out: 256}
    vae: {optimizer.name: adamw, optimizer.lr: 1e-3, objective.weight_lpips: 1.0, objective.lpips_frames: 2}
    latte: {optimizer.name: adamw, optimizer.lr: 1e-3, early.num: 64, early.fvd_side: 64, early.sampler.steps: 10}
    continued: {num: 256, sampler.steps: 10}
  mini_muon: {vae: &auto {optimizer.name: muon, optimizer.lr: auto}, latte: *auto}
with_size: {mini: {variables: {camera_motion: 1.0}}}
factors:
  optimizer:
    AdamW: {}
    Muon:
      vae: &muon {optimizer.name: muon, optimizer.lr: auto}
      latte: &same {rate_of: AdamW}
    Muon for Latte too:
      vae: *muon
      latte: *muon
    AdamW twice as long:
      vae: {steps: "{2 * steps}", objective.gan_start: "{2 * objective.gan_start}", loop.evaluate_every: "{2 * loop.evaluate_every}"}
      latte: *same
    AdamW four times as long:
      vae: {steps: "{4 * steps}", objective.gan_start: "{4 * objective.gan_start}", loop.evaluate_every: "{4 * loop.evaluate_every}"}
      latte: *same
    Recoded control:
      vae: *muon
      latte: {<<: *same, recoding: 2.0}
answer: {kind: curves, y: psnr, summary: true}
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, better: higher, optional: true}
  lpips: {stage: vae, of: held_out, value: lpips}
  motion: {stage: continued, value: motion_explained}
  ceiling: {stage: continued, value: reconstruction_motion_explained, label: motion explained by reconstructions, better: higher}
  gfvd: {stage: continued, value: fvd}
  frozen: {stage: continued, value: frozen_fvd, label: FVD of a frozen frame}
  early_motion: {stage: latte, of: held_out, value: motion_explained, label: motion explained in training}
  early_gfvd: {stage: latte, of: held_out, value: fvd, label: gFVD in training}
claims:
  - {subject: Muon, measure: psnr, arm: Muon}
  - {subject: Muon in a quarter of the steps, measure: psnr, arm: Muon, against: AdamW four times as long}
  - {subject: A VAE trained with Muon in a quarter of the steps, measure: motion, arm: Muon, against: AdamW four times as long}
  - {subject: A VAE trained with Muon in a quarter of the steps, measure: gfvd, arm: Muon, against: AdamW four times as long}
  - {subject: Muon in a quarter of the steps, measure: lpips, arm: Muon, against: AdamW four times as long}
  - {subject: Muon in half the steps, measure: psnr, arm: Muon, against: AdamW twice as long}
  - {subject: Muon in half the steps, measure: lpips, arm: Muon, against: AdamW twice as long}
  - {subject: A VAE trained with Muon, measure: motion, arm: Muon}
  - {subject: A VAE trained with Muon, measure: gfvd, arm: Muon}
  - {subject: Muon for Latte, measure: motion, arm: Muon for Latte too, against: Muon}
  - {subject: Muon for Latte, measure: gfvd, arm: Muon for Latte too, against: Muon}
  - {subject: recoding the latents, measure: motion, arm: Recoded control, against: Muon, expected: worse}
  - {subject: Recoding the latents, measure: gfvd, arm: Recoded control, against: Muon}
with_balls:                      # Latte generates from noise and gets the exact scores, since optical flow misses the motion of balls
  variables: {camera_motion: 0}
  added:
    note: >-
      The clips are synthetic bouncing balls. Each VAE trains with the paper's objective from random weights, in one stage. Each optimizer gets the
      best rate of its own sweep. One Latte recipe, with AdamW, then learns to generate clips from noise; the third row trains it with Muon instead.
      The positive control has Muon's latents, recoded losslessly but nonlinearly. No decoder is fine-tuned.
    stages:
      vae: {set: {data.held_out: "{held_out}"}}
      latents: {set: {crops: null, known: null}}
      latte: {set: {history: 0.0, history_groups: null, early: {known: null, fvd: false, real: null}, early.real: "{held_out}"}}
    sizes:
      mini_balls: {latte: {early.num: 1024}}
    factors:
      optimizer:
        Recoded control: {latte: {recoding: 0.5}}   # at 2.0, Latte draws no ball
    measures:
      path: {stage: latte, of: held_out, value: path_error}
      floor: {stage: latte, of: held_out, value: reconstruction_path_error, label: path error of reconstructions}
      speed: {stage: latte, of: held_out, value: ball_speed, label: speed of the ball, better: higher}
      position: {stage: vae, of: held_out, value: position_error}
      motion: null
      ceiling: null
      gfvd: null
      frozen: null
      early_motion: null
      early_gfvd: null
    claims:
      - {subject: Muon, measure: psnr, arm: Muon}
      - {subject: Muon in a quarter of the steps, measure: psnr, arm: Muon, against: AdamW four times as long}
      - {subject: Muon in half the steps, measure: psnr, arm: Muon, against: AdamW twice as long}
      - {subject: A VAE trained with Muon, measure: path, arm: Muon}
      - {subject: A VAE trained with Muon in a quarter of the steps, measure: path, arm: Muon, against: AdamW four times as long}
      - {subject: Muon for Latte, measure: path, arm: Muon for Latte too, against: Muon}
      - {subject: Recoding the latents, measure: path, arm: Recoded control, against: Muon, expected: worse}
