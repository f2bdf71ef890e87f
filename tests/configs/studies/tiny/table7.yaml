# Table 7 at tiny size: tiny cnn and a Transformer of the same stride and latents, equal steps, on scenes.
# Run: pvvae study tests/configs/studies/tiny/table7.yaml
extends: base.yaml
title: "Table 7 at tiny size: CNN and Transformer"
folder: runs/studies/tiny/table7
note: >-
  Scenes of 17 x 32 x 32, 1,024 to learn from; both VAEs with stride 4 in time and 16 in space and 32 channels,
  400 steps each; a Latte of 1.3M; no GAN. FVD of 192 samples against 192 scenes: compare rows, not papers.
stages:
  images: {set: {steps: 300}}
  vae: {set: {steps: 400}}
  decoder: {set: {steps: 200}}
  latte: {set: {denoiser.latent_channels: 32, steps: 800}}
  speed:
    config: configs/shared/measure_reconstruction.yaml
    set: {vae: $vae, batch: 4, height: 32, width: 32, warmup: 3, rounds: 20, precision: fp32}
    alone: true
costs:                         # beside parameters, FLOPs and seconds of training
  speed: {stage: speed, value: times.ispeed}
  memory: {stage: speed, value: times.imem}
answer: {kind: pareto, y: gfvd}
factors:
  backbone:
    PV-VAE:
      images: {config: tests/configs/studies/tiny/stages/cnn_image_pretrain.yaml}
      vae: {config: tests/configs/studies/tiny/stages/cnn_predictive.yaml}
      decoder: {config: tests/configs/studies/tiny/stages/cnn_decoder_finetune.yaml}
    PV-VAE*:
      images: {backbone.patch: [4, 16, 16], backbone.latent_channels: 32}
      vae: {backbone.patch: [4, 16, 16], backbone.latent_channels: 32}
      decoder: {backbone.patch: [4, 16, 16], backbone.latent_channels: 32}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  ssim: {stage: rebuilt, value: ssim}
  lpips: {stage: rebuilt, value: lpips}
  ispeed: {stage: speed, value: times.ispeed}
claims:
  - {subject: the Transformer, measure: gfvd, arm: PV-VAE*, against: PV-VAE}
  - {subject: the Transformer, measure: psnr, arm: PV-VAE*, against: PV-VAE}
  - {subject: the Transformer, measure: ispeed, arm: PV-VAE*, against: PV-VAE}
