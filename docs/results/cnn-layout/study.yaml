# Chooses the layout of the miniature CNN for docs/results/table7-droid, on validation clips. README.md has the findings.
# Run, in the checkout: pvvae study docs/results/cnn-layout/study.yaml folder=runs/studies/cnn-layout
# Its data is made by: pvvae data subset data/droid/train --fraction 1/10 --videos --split --out data/droid_tuning
title: "The miniature CNN's layout"
folder: docs/results/cnn-layout
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  Every row trains from random weights on videos alone, and is scored on a tenth of the training videos that it has not seen. All rows but the
  last have equal FLOPs. They were added one after another, each with one seed, so small differences mean nothing.
variables: {videos: data/droid_tuning, size: mini, camera_motion: 1.0}
seeds: [0]
count_optimizer: true
stages:
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: null, data.camera_motion: "{camera_motion}", data.held_out_camera_motion: "{camera_motion}", held_out.clips: 128, optimizer.lr: 2.0e-3, loop.evaluate_every: 100000}
    flops: 1.2e13
factors:
  layout:
    Released, 8e-3: {vae: {optimizer.lr: 8.0e-3}}
    Released: {}
    Batches of 4: {vae: &four {data.buckets: [{frames: 17, height: 32, width: 32, batch: 4}]}}
    Fewer blocks: {vae: &few {<<: *four, backbone.encoder_blocks: [0, 0, 0, 0], backbone.decoder_blocks: [0, 0, 0, 0], backbone.encoder_attentions: 0, backbone.decoder_attentions: 0}}
    Wider middle: {vae: {<<: *few, backbone.encoder_channels: [8, 32, 64, 64], backbone.decoder_channels: [8, 32, 64, 64]}}
    Wider finest decoder: {vae: {<<: *few, backbone.decoder_channels: [16, 16, 32, 64]}}
    One shortcut: {vae: {<<: *few, backbone.shortcut_channels: 1}}
    Narrower top: {vae: {<<: *few, backbone.encoder_channels: [8, 16, 32, 32], backbone.decoder_channels: [16, 16, 32, 32]}}
    Lower rate: {vae: {<<: *few, backbone.decoder_channels: [16, 16, 32, 64], optimizer.lr: 7.0e-4}}
    Steep decoder: {vae: &steep {<<: *few, backbone.encoder_channels: [8, 16, 32, 32], backbone.decoder_channels: [8, 4, 16, 64]}}
    Higher rate: {vae: {<<: *steep, optimizer.lr: 5.0e-3}}
    Steeper decoder: {vae: {<<: *steep, backbone.decoder_channels: [12, 3, 24, 96]}}
    Steep encoder: {vae: {<<: *steep, backbone.encoder_channels: [4, 4, 16, 64]}}
    Full length: {vae: {<<: *steep, flops: 3.6e13, data.buckets: [{frames: 17, height: 32, width: 32, batch: 8}]}}
data: vae
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, label: PSNR of the PCA, unit: dB, better: higher}
  motion: {stage: vae, of: held_out, value: predicted_motion_explained}
