# The paper's claim about speed, in miniature, on footage as it is. It suits objects that cross the picture smoothly.
# Run: pvvae study configs/studies/prediction/footage.yaml videos=DIR
# The recipe is that of box:balls with a lower KL weight. docs/results/motion-measures has its evidence, and that for the measures.
title: "Does prediction make latents easier to learn?"
folder: runs/studies/prediction/footage
note: >-
  The clips have 32 pixels, and no motion is added. Each row trains the paper's VAE from random weights, and fine-tunes its decoder in the same way.
  The same Latte then learns its latents at a constant rate, and samples from noise at every validation. The main measure is the number of steps
  that it needs to reach the baseline's final track distance, which judges how the samples move, and not how they look. The dropping ratio is
  Table 5's 75%, since one frame shows no velocity. Every seed has its own VAE. The positive control has the latents of the first row, recoded
  losslessly but nonlinearly. If the VAE's prediction explains little displacement, try the experiment of camera_motion=1.
variables: {videos: data/mine, size: mini, backbone: vit}
seeds: [1, 2, 3, 4, 5]           # seed 0 chose the recipe and the measure
stages:
  clips:                         # the same real clips for every row and seed
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 512, repeat: true, camera_motion: 0.0, min_scale: 1.0}
    common: true
  images:
    config: configs/cnn/image_pretrain.yaml
    set: {data.held_out: "{held_out}", data.min_scale: 1.0}
  vae:
    config: configs/cnn/predictive.yaml
    set:
      <<: &whole {data.held_out: "{held_out}", data.min_scale: 1.0, data.camera_motion: 0.0, data.held_out_camera_motion: 0.0, held_out.clips: 128}
      init: $images
      objective.max_drop_ratio: 0.75
      objective.drop: sample
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae, held_out: "{held_out}", crops: null, camera_motion: 0.0}
  decoder:
    config: configs/cnn/decoder_finetune.yaml
    set: {<<: *whole, init: $vae}
  latte:
    config: configs/cnn/latte.yaml
    set:
      latents: $latents
      denoiser.num_classes: 0
      history: 0.0
      optimizer.schedule: constant   # a cooldown would move every row's best scores to its last steps
      early: {num: 512, batch: 64, real: $clips/held_out, vae: $decoder, fvd: false, tracks: true}
sizes:
  mini:
    vae: {steps: 2000}
    latents: {num: 32768, batch: 64}
    decoder: {steps: 200, objective.weight_lpips: 0.0, objective.weight_gan: 0.0, discriminator: null}
    latte:
      steps: 1000
      batch: 48
      time_shift: 40
      denoiser: {depth: 6, heads: 3, positions: sinusoids, target: clean}
      optimizer.lr: 6e-3
      early.sampler: {method: midpoint, steps: 10}
      loop: {evaluate_every: 125, log_every: 25}
  vit_mini:                      # the paper's patches leave Latte a quarter of the tokens
    images: &network {backbone: {patch: [4, 16, 16], latent_channels: 8, width: 160, heads: 5, rope_base: 10}}
    vae:
      <<: *network
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 32}]
      optimizer: {lr: 3.5e-3, weight_decay: 0.02, cooldown: 0.6}
    decoder: *network
factors:
  latents:
    Reconstruction only:         # the baseline of Table 4
      vae: &baseline {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Differences only:
      vae: {objective.max_drop_ratio: 0.0}
    Paper's objective: {}
    Recoded control:
      vae: *baseline
      latte: {recoding: 0.5}
answer: {kind: curves, y: tracks, by: latents, steps: true}
measures:
  tracks: {stage: latte, of: held_out, value: track_distance, label: track distance}
  floor: {stage: latte, of: held_out, value: track_distance_floor, label: track distance of reconstructions}
  prediction: {stage: vae, of: held_out, value: predicted_displacement_explained, label: displacement that the VAE predicts, optional: true}
  psnr: {stage: decoder, of: held_out, value: psnr}
  pca: {stage: decoder, of: held_out, value: pca_psnr, better: higher, optional: true}
claims:
  - {subject: The paper's objective, measure: tracks, arm: Paper's objective}
  - {subject: Prediction, measure: tracks, arm: Paper's objective, against: Differences only}
  - {subject: recoding the latents, measure: tracks, arm: Recoded control, expected: worse}
