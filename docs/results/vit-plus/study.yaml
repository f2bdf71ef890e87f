# The paper's Transformer against ours at size=mini, on real video. README.md has the findings.
# Run, in the checkout: pvvae study docs/results/vit-plus/study.yaml folder=runs/studies/vit-plus
title: "vit or vit_plus, at equal FLOPs"
folder: docs/results/vit-plus
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  Both VAEs train from random weights with the recipe of size=mini, which was chosen for vit. In each stage, vit_plus gets the FLOPs of vit.
  Crops have synthetic camera motion. Large frames have eight times the training width, and only their own motion.
variables: {videos: data/droid, size: mini, camera_motion: 1.0}
seeds: [0, 1, 2]
count_optimizer: true
stages:
  images:
    config: configs/vit/image_pretrain.yaml
    flops: baseline
  vae:
    config: configs/vit/predictive.yaml
    set: &moving {init: $images, data.camera_motion: "{camera_motion}", data.held_out_camera_motion: "{camera_motion}"}
    flops: baseline
  decoder:
    config: configs/vit/decoder_finetune.yaml
    set: {<<: *moving, init: $vae}
    flops: baseline
  rebuilt:
    config: configs/vit/evaluate_reconstruction.yaml
    set: {vae: $decoder, predictor: $vae, controls: true, added_camera_motion: "{camera_motion}"}
  frames:
    config: docs/results/vit-plus/frames.yaml
    set: {plugins: [tools/whole_frames.py], vae: $decoder, pca: $vae/baseline}
factors:
  backbone:
    vit: {}
    vit_plus:
      images: {network: vit_plus}
      vae: {network: vit_plus}
      decoder: {network: vit_plus}
data: vae
measures:
  psnr: {stage: rebuilt, value: psnr}
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
  lpips: {stage: rebuilt, value: lpips}
  pca_lpips: {stage: rebuilt, value: pca_lpips, label: LPIPS of the PCA}
  prediction: {stage: rebuilt, value: predicted_motion_explained}
  borders: {stage: rebuilt, value: seam_ratio, label: steps at the borders of patches in crops}
  seam: {stage: frames, value: whole_seam, label: seam ratio of large frames}
  real_seam: {stage: frames, value: real_seam, label: seam ratio of real frames}
  pca_seam: {stage: frames, value: pca_seam, label: seam ratio of the PCA}
  start_seam: {stage: frames, value: untrained_seam, label: seam ratio at step 0}
  whole: {stage: frames, value: whole_psnr, label: PSNR of whole large frames, unit: dB, better: higher}
  tiles: {stage: frames, value: best_tiles_psnr, label: PSNR with the best tiles, unit: dB, better: higher}
  whole_pca: {stage: frames, value: pca_psnr, label: PSNR of the PCA on large frames, better: higher}
  whole_start: {stage: frames, value: untrained_psnr, label: PSNR of large frames at step 0, unit: dB, better: higher}
claims:
  - {subject: vit_plus, measure: psnr, arm: vit_plus}
  - {subject: vit_plus, measure: lpips, arm: vit_plus}
  - {subject: vit_plus, measure: prediction, arm: vit_plus}
