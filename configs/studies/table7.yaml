# Table 7: the CNN and the plain Transformer, quality and speed. Speed wants a GPU to itself.
# In the paper: gFVD 146.37, rFVD 3.45, PSNR 32.26 with the CNN; 178.86, 4.03, 33.02 with the Transformer (Table 7).
# Run: pvvae study configs/studies/table7.yaml
# stages.generated.set.c3d=FILE adds the Inception Score (pvvae weights).
extends: base.yaml
title: "Table 7: CNN and Transformer"
folder: runs/studies/table7
count_optimizer: true            # with optimizer=muon, the FLOPs include its matrix products
stages:
  speed:
    config: configs/shared/measure_reconstruction.yaml
    set: {vae: $vae}
    alone: true
paper:
  PV-VAE: {gfvd: 146.37, kvd: 14.52, is: 69.72, rfvd: 3.45, psnr: 32.26, ssim: 0.95, lpips: 0.020, ispeed: 0.69}
  PV-VAE*: {gfvd: 178.86, kvd: 20.66, is: 69.80, rfvd: 4.03, psnr: 33.02, ssim: 0.95, lpips: 0.022, ispeed: 1.29}
costs:                         # beside parameters, FLOPs and seconds of training
  speed: {stage: speed, value: times.ispeed}
  memory: {stage: speed, value: times.imem}
answer: {kind: pareto, y: gfvd}
factors:
  backbone:
    PV-VAE: {}
    PV-VAE*:
      images: {config: configs/vit/image_pretrain.yaml}
      vae: {config: configs/vit/predictive.yaml}
      decoder: {config: configs/vit/decoder_finetune.yaml}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  is: {stage: generated, value: is_c3d_ucf101, optional: true}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  ssim: {stage: rebuilt, value: ssim}
  lpips: {stage: rebuilt, value: lpips}
  ispeed: {stage: speed, value: times.ispeed}
claims:
  - {subject: the Transformer, measure: gfvd, arm: PV-VAE*, against: PV-VAE}
  - {subject: the Transformer, measure: psnr, arm: PV-VAE*, against: PV-VAE}
  - {subject: the Transformer, measure: ispeed, arm: PV-VAE*, against: PV-VAE}
with_variables:
  sizes:
    tiny: {speed: {precision: fp32, warmup: 3, rounds: 20}}
