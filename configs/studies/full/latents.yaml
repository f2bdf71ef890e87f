# Superseded by configs/studies/prediction.yaml.
# The study on latents at 256 pixels, for Slurm. It has never run on a GPU, and stores 220 GB of crops.
# Warning: it cannot rank latents, because the denoiser's warp reaches the rows' score without training.
# Run: pvvae data prepare VIDEOS data/mine --short-side 512 --store video; pvvae study configs/studies/full/latents.yaml --slurm
# It needs 2,048 held-out clips. Add --dry-run for the jobs and GPU-hours.
extends: ../latents.yaml
title: "Which latents does a denoiser learn best, at 256 pixels?"
folder: runs/studies/full/latents
note: >-
  Each row trains a VAE at t4 s16 on crops of 17 x 256 x 256 that pan and zoom, and then the same denoiser on its latents. The denoiser
  continues 2,048 held-out clips from 5 frames. The main measure is motion explained, where a frozen frame scores 0. The channels of the
  equal-PSNR row come from a small pilot, so check the column of PSNR lost.
at_once: 1
slurm: {nodes: 1, gpus-per-node: 8, cpus-per-task: 40, time: 2-00:00:00, at_once: 4}
stages:
  clips: {set: {height: 256, width: 256, num: 65536, num_held_out: 2048, workers: 4}}
  control: {config: configs/lapped/gpu/study.yaml}
  vae: {config: configs/lapped/gpu/study.yaml}
  effect: {set: {height: 256, width: 256, num: 512}}
  latents: {config: configs/lapped/gpu/latents.yaml}
  denoiser:
    config: configs/tube/gpu.yaml
    set: {steps: 50000, history: 1.0, history_groups: [2], label_dropout: 0.0}
  continued: {set: {num: 2048, fvd_side: 224, sampler: {steps: 30, time_shift: 1280}}}
factors:
  latents:
    Lapped recipe: {vae: &lapped {objective.drop: sample}}   # as in configs/lapped/gpu.yaml
    Transformer:
      vae:
        backbone: {channels: [96, 256, 512], encoder_blocks: [2, 1, 6], decoder_blocks: [3, 2, 6], predictor_blocks: 6, width: 768, heads: 12, mlp_ratio: 4, rope_base: 10000}
    Reconstruction with Latte:
      denoiser: &latte {config: configs/cnn/latte.yaml, denoiser.num_classes: 0, time_shift: 1280}
    Lapped recipe with Latte: {vae: *lapped, denoiser: *latte}
