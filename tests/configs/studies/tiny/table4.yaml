# Table 4 at tiny size: what each part of the method adds, on scenes, three seeds paired.
# Run: pvvae study tests/configs/studies/tiny/table4.yaml
extends: base.yaml
title: "Table 4 at tiny size: what each part of the method adds"
folder: runs/studies/tiny/table4
note: >-
  Scenes of 17 x 32 x 32, 1,024 to learn from; a Transformer of 2.5M parameters and a Latte of 1.3M; no GAN.
  FVD of 192 samples against 192 scenes, which is far above that of thousands: compare rows, not papers.
stages:                        # every row but the last is decoded by the VAE as it was trained
  samples: {set: {vae: $vae}}
  rebuilt: {set: {vae: $vae}}
factors:
  method:
    Baseline: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    + Predictive reconstruction: {vae: {objective.weight_diff: 0.0}}
    + Motion-aware objective: {}
    + Decoder fine-tuning: {samples: {vae: $decoder}, rebuilt: {vae: $decoder}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  ssim: {stage: rebuilt, value: ssim}
  lpips: {stage: rebuilt, value: lpips}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
  ltd: {stage: rebuilt, value: latent_distance.adjacent_median}
claims:
  - {subject: predictive reconstruction, measure: gfvd, arm: + Predictive reconstruction, against: Baseline}
  - {subject: predictive reconstruction, measure: psnr, arm: + Predictive reconstruction, against: Baseline}
  - {subject: the motion-aware objective, measure: gfvd, arm: + Motion-aware objective, against: + Predictive reconstruction}
  - {subject: decoder fine-tuning, measure: psnr, arm: + Decoder fine-tuning, against: + Motion-aware objective}
  - {subject: decoder fine-tuning, measure: rfvd, arm: + Decoder fine-tuning, against: + Motion-aware objective}
  - {subject: decoder fine-tuning, measure: gfvd, arm: + Decoder fine-tuning, against: + Motion-aware objective}
