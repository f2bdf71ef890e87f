# Table 3 at tiny size: what a Latte knows of motion on latents of the box's twins, one with prediction and one without.
# Run: pvvae study tests/configs/studies/tiny/table3.yaml
extends: base.yaml
title: "Table 3 at tiny size: probing"
folder: runs/studies/tiny/table3
note: >-
  Pans of 17 x 64 x 64 over plain pictures, 256 to learn from and 24 to test on; the box's Transformer VAE (2.5M) and its twin, and three
  Lattes of 0.6M on each, probed at their middle block with a fifth of noise by heads of width 16, 300 steps. One VAE of each: seeds are
  of Lattes and heads.
stages:                        # small enough for half an hour of one core; on pans such heads read flow off the box's latents
  scenes:
    command: "pvvae data scenes --out {run} --clips 256 --seed 0 --size 64x64 --frames 17 --texel 4 --speed 1.2 --sprites 0 --kinds pan"
    set: {clips: null, frames: null}
  unseen:
    command: "pvvae data scenes --out {run} --clips 24 --seed 1 --size 64x64 --frames 17 --texel 4 --speed 1.2 --sprites 0 --kinds pan"
    set: {frames: null}
  latents: {set: {vae: box:vit, height: 64, width: 64}}
  latte:
    set:
      steps: 400
      batch: 8
      validation_clips: 24
      denoiser.latent_channels: 24
      denoiser.num_classes: 1
      denoiser.width: 96
  flow:
    command: "pvvae probe flow {latte} --train {train} --clips {clips} --size 64x64 --train-num 128 --num 24 --width 16 --steps 300 --batch 4 --lr 0.003 --seeds 1 --seed {seed} --out {run}"
    set: {latte: $latte, train: $scenes, clips: $unseen}
  next_frame:
    command: "pvvae probe next-frame {latte} --train {train} --clips {clips} --size 64x64 --train-num 128 --num 24 --width 16 --steps 300 --batch 4 --lr 0.003 --seeds 1 --seed {seed} --out {run}"
    set: {latte: $latte, train: $scenes, clips: $unseen}
  tracking:
    command: "pvvae probe tracking {latte} --train {train} --clips {clips} --size 64x64 --train-num 128 --num 24 --width 16 --steps 300 --batch 4 --lr 0.003 --seeds 1 --seed {seed} --out {run}"
    set: {latte: $latte, train: $scenes, clips: $unseen}
costs: null
data: null
factors:
  prediction:
    w/o PR: {latents: {vae: box:vit_twin}}
    w/ PR: {}
seeds: [0, 1, 2]
measures:
  epe: {stage: flow, value: probe_epe}
  still: {stage: flow, value: zero_epe, label: "EPE of no motion"}
  mse: {stage: next_frame, value: probe_mse, label: "MSE, next frame"}
  repeated: {stage: next_frame, value: repeated_mse, label: "MSE, last frame repeated"}
  auc: {stage: tracking, value: probe_auc}
  staying: {stage: tracking, value: staying_auc, label: AUC of points that stay}
claims:
  - {subject: prediction, measure: epe, arm: w/ PR, against: w/o PR}
  - {subject: prediction, measure: mse, arm: w/ PR, against: w/o PR}
  - {subject: prediction, measure: auc, arm: w/ PR, against: w/o PR}
