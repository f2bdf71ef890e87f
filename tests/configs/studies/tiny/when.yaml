# Ours, at tiny size: when does prediction lower gFVD? Tiny Figure 5b's VAEs and Lattes, with one thing changed at a time.
# Run: pvvae study tests/configs/studies/tiny/when.yaml
extends: from_scratch.yaml
title: "When prediction lowers gFVD, at tiny size"
folder: runs/studies/tiny/when
note: >-
  Made when tiny Figure 5b was known (gFVD -32% [27, 37] with prediction) beside tiny Table 4 (-1% [-15, 14]). Between the two
  lie the loss of temporal differences, an image stage and steps of the VAE; here each is changed alone. Steps of Latte, which lie between them too,
  are not looked at. Scenes of 17 x 32 x 32 of plain pictures, 1,024 to learn from; no GAN. FVD of 96 samples against 96 scenes: compare rows, not papers.
factors:
  place:
    As in Figure 5b: {}
    Without the loss of differences: {vae: {objective.weight_diff: 0.0}}
    After an image stage: {vae: {init: $images}}
    VAE of 1,280 steps: {vae: {steps: 1280}}
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0}}
    Prediction: {}
measures:
  gfvd: {stage: generated, value: fvd}
  rfvd: {stage: rebuilt, value: rfvd}
  psnr: {stage: rebuilt, value: psnr}
  ltd: {stage: rebuilt, value: latent_distance.adjacent_median}
  flow: {stage: latte, of: held_out, value: flow}
  predicted: {stage: rebuilt, value: predicted_mse}
  repeated: {stage: rebuilt, value: repeated_mse}
claims:
  - {subject: "prediction, as in Figure 5b", measure: gfvd, arm: {objective: Prediction}, against: {}}
  - subject: prediction without the loss of differences
    measure: gfvd
    arm: {place: Without the loss of differences, objective: Prediction}
    against: {place: Without the loss of differences}
  - subject: prediction after an image stage
    measure: gfvd
    arm: {place: After an image stage, objective: Prediction}
    against: {place: After an image stage}
  - subject: "prediction, VAE of 1,280 steps"
    measure: gfvd
    arm: {place: "VAE of 1,280 steps", objective: Prediction}
    against: {place: "VAE of 1,280 steps"}
