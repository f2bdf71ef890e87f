# Latte on the latents of the paper's Transformer and of ours, on bouncing balls. ../vit-plus/README.md has the findings.
# Run, in the checkout: pvvae study docs/results/vit-plus-balls/study.yaml folder=runs/studies/vit-plus-balls
title: "vit or vit_plus on balls, at equal FLOPs"
folder: docs/results/vit-plus-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls. Both VAEs train from random weights with the recipe of size=mini, which was chosen for vit.
  In each of their stages, vit_plus gets the FLOPs of vit. The same Latte then learns their latents. A window covers a whole frame, so only the heads differ.
variables: {videos: "toy:balls", size: mini}
seeds: [0, 1, 2]
count_optimizer: true
stages:
  images:
    config: configs/vit/image_pretrain.yaml
    flops: baseline
  vae:
    config: configs/vit/predictive.yaml
    set: {init: $images, data.camera_motion: 0}
    flops: baseline
  decoder:
    config: configs/vit/decoder_finetune.yaml
    set: {init: $vae, held_out.clips: 128}
    flops: baseline
  latents:
    config: configs/vit/extract_latents.yaml
    set: {vae: $vae, known: null, crops: null, camera_motion: 0, held_out: "{held_out}"}
  latte:
    config: configs/vit/latte.yaml
    set:
      latents: $latents
      denoiser.num_classes: 0
      history: 0.0
      history_groups: null
      loop.evaluate_every: 2000
      early: {num: 512, batch: 32, vae: $decoder, fvd: false}
      early.real: "{held_out}"
factors:
  backbone:
    vit: {}
    vit_plus:
      images: {network: vit_plus}
      vae: {network: vit_plus}
      decoder: {network: vit_plus}
data: vae
measures:
  path: {stage: latte, of: held_out, value: path_error, label: path error}
  floor: {stage: latte, of: held_out, value: reconstruction_path_error, label: path error of reconstructions}
  good: {stage: latte, of: held_out, value: good_clips, label: share of good clips}
  speed: {stage: latte, of: held_out, value: ball_speed, label: speed, better: higher}
  psnr: {stage: decoder, of: held_out, value: psnr}
  pca: {stage: decoder, of: held_out, value: pca_psnr, better: higher}
  position: {stage: vae, of: held_out, value: position_error}
claims:
  - {subject: vit_plus, measure: path, arm: vit_plus}
