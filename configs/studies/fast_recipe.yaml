# What recipe=fast costs in reconstruction quality. The rows differ as the two recipes do at full size.
# Run: pvvae study configs/studies/fast_recipe.yaml videos=DIR
title: "Does recipe=fast reconstruct as well?"
folder: runs/studies/fast_recipe
note: >-
  Each row trains the three stages of a VAE from random weights, for the same steps and numbers of clips. The fast row has LPIPS in bf16
  and on 4 of 17 frames, and half as many slots of images, each twice as large. LPIPS is measured in float32, on all frames.
variables: {videos: data/mine, size: tiny, backbone: vit}
seeds: [0, 1, 2]
stages:
  images: {config: configs/cnn/image_pretrain.yaml}
  vae: {config: configs/cnn/predictive.yaml, set: {init: $images}}
  decoder: {config: configs/cnn/decoder_finetune.yaml, set: {init: $vae}}
  rebuilt:
    config: configs/shared/evaluate_reconstruction.yaml
    set: {vae: $decoder, num: 32, latent_clips: 0, controls: true}
factors:
  recipe:
    paper:
      images:
        data.slots: 2
        data.buckets: [{frames: 1, height: 32, width: 32, batch: 32}, {frames: 1, height: 64, width: 64, batch: 8}]
      vae: &all {objective.lpips_frames: null}
      decoder: *all
    fast:
      images: {objective.lpips_precision: bf16, data.resize: swscale}
      vae: &few {objective.lpips_frames: 4, objective.lpips_precision: bf16, data.resize: swscale}
      decoder: *few
measures:
  psnr: {stage: rebuilt, value: psnr}
  lpips: {stage: rebuilt, value: lpips}
  untrained_psnr: {stage: rebuilt, value: untrained_psnr, label: PSNR at step 0, unit: dB, better: higher}
  untrained_lpips: {stage: rebuilt, value: untrained_lpips, label: LPIPS at step 0}
  pca_psnr: {stage: rebuilt, value: pca_psnr, better: higher}
  pca_lpips: {stage: rebuilt, value: pca_lpips, label: LPIPS of a PCA}
claims:
  - {subject: recipe=fast, measure: psnr, arm: fast}
  - {subject: recipe=fast, measure: lpips, arm: fast}
