# Lapped VAEs under the tube denoiser, on real video with a moving camera, sized for about an hour of two CPU cores.
# Warning: it cannot rank latents, because the denoiser's warp reaches the rows' score without training.
# Run: pvvae data prepare VIDEOS data/mine --short-side 128; pvvae study tests/configs/studies/latents.yaml
# It needs 172 held-out clips.
title: "Which latents does a denoiser learn best?"
folder: runs/studies/latents
inconclusive: >-
  the tube denoiser's warp is classical optical flow, which explains 0.51 to 0.54 of the motion on DROID with no training at all, on any latents
  that decode linearly. The trained rows score the same, so they cannot be ranked, and say nothing about the paper's method.
  Use configs/studies/prediction.yaml instead.
note: >-
  Each row trains a VAE at t4 s16 on crops of 17 x 64 x 64 that pan and zoom, and then the same denoiser on its latents. The denoiser
  continues held-out clips from 5 frames. The main measure is motion explained, where a frozen frame scores 0. I3D sees 64 pixels,
  so compare FVD only within this page.
at_once: 2
seeds: [0, 1, 2]
stages:
  clips:
    config: configs/shared/add_camera_motion.yaml
    set: {train: data/mine/train, held_out: data/mine/held_out, height: 64, width: 64, num: 3072, num_held_out: &num 172}
    common: true
  control: {config: tests/configs/lapped/cpu/study.yaml, set: {data.train: $clips/train}}
  vae: {config: tests/configs/lapped/cpu/study.yaml, set: {data.train: $clips/train}}
  effect:
    config: configs/shared/evaluate_effect.yaml
    set: {vae: $vae, control: $control, clips: $clips/held_out, num: 64, height: 64, width: 64}
  latents:
    config: configs/box/lapped/latents.yaml
    set: {vae: $vae, train: $clips/train, held_out: null}
  denoiser:
    config: configs/tube/continuation.yaml
    set: {latents: $latents, steps: 500}
  continued:
    config: configs/shared/evaluate_continuation.yaml
    set:
      latte: $denoiser
      clips: $clips/held_out
      num: *num
      sampler: {steps: 10, time_shift: 320, temperature: 0.3}
      fvd_side: 64
      judges: []
      real_features: runs/studies/features
factors:
  latents:                       # in order of importance, which is the order of the runs
    Reconstruction: &control {effect: {vae: $control}, latents: {vae: $control}}
    Lapped recipe:
      vae: &lapped {backbone.warp: true, objective.max_drop_ratio: 1.0}
    Paper's objective:           # Eq. 1 without LPIPS and the GAN; log_error would weight the predicted frames down
      vae:
        <<: &loss {objective.pixel_losses: null, objective.weight_rec: 10.0, objective.weight_diff: 1.0, objective.weight_predicted: null}
        objective.max_drop_ratio: 1.0
    Reconstruction at equal PSNR:   # in a pilot on DROID, the paper's objective lost 1.0 dB, about as much as dropping 18 channels does
      vae: {<<: *loss, backbone.latent_channels: 46}
    Latent noise:
      vae: {objective.regularizers.noise: {name: latent_noise, mode: add, scale: 0.35}}
    Transformer:                 # 1.3M parameters, 62% of them in Transformer blocks; the CNN has 0.65M
      vae:
        backbone: {name: lapped_vit, latent_channels: 64, channels: [32, 96, 128], encoder_blocks: [1, 0, 3], decoder_blocks: [1, 0, 3], predictor_blocks: 2, expansion: 1, warp: false, width: 128, heads: 4, mlp_ratio: 2, rope_base: 100, attention: block_causal, window: null, attention_backend: auto}
    # Latte, for the same steps as the tube denoiser: on the control, and on the other row with the most motion explained on DROID.
    Reconstruction with Latte:
      <<: *control
      denoiser: &latte {config: configs/box/lapped/latte.yaml}
      continued: &latte_sampler {sampler.time_shift: 1280}
    Lapped recipe with Latte: {vae: *lapped, denoiser: *latte, continued: *latte_sampler}
answer: {kind: benchmark, y: motion, summary: true}
measures:
  motion: {stage: continued, value: motion_explained, untrained: untrained_motion}
  ceiling: {stage: continued, value: reconstruction_motion_explained, label: motion explained by reconstructions, better: higher}
  untrained_motion: {stage: continued, value: untrained_motion_explained, label: motion explained at step 0, better: higher, optional: true}
  gfvd: {stage: continued, value: fvd, untrained: untrained}
  rfvd: {stage: continued, value: reconstruction_fvd, label: FVD of reconstructions}
  untrained: {stage: continued, value: untrained_fvd, label: gFVD at step 0, optional: true}
  frozen: {stage: continued, value: frozen_fvd, label: FVD frozen frame}
  psnr: {stage: continued, value: psnr}
  lost: {stage: effect, value: psnr_lost}
  prediction: {stage: effect, value: moving_error_ratio}
  predicted_motion: {stage: effect, value: predicted_motion_explained, optional: true}
  linear: {stage: effect, value: linear_share}
claims:
  - {subject: the lapped recipe, measure: motion, arm: Lapped recipe}
  - {subject: the paper's objective, measure: motion, arm: Paper's objective}
  - {subject: the paper's objective at equal PSNR, measure: motion, arm: Paper's objective, against: Reconstruction at equal PSNR}
  - {subject: latent noise, measure: motion, arm: Latent noise}
  - {subject: the Transformer instead of the CNN, measure: motion, arm: Transformer}
  - {subject: Latte instead of the tube denoiser, measure: motion, arm: Reconstruction with Latte}
  - {subject: the lapped recipe with Latte, measure: motion, arm: Lapped recipe with Latte, against: Reconstruction with Latte}
  - {subject: the lapped recipe with Latte, measure: gfvd, arm: Lapped recipe with Latte, against: Reconstruction with Latte}
  - {subject: the lapped recipe, measure: gfvd, arm: Lapped recipe}
  - {subject: the paper's objective, measure: gfvd, arm: Paper's objective}
  - {subject: the paper's objective at equal PSNR, measure: gfvd, arm: Paper's objective, against: Reconstruction at equal PSNR}
  - {subject: latent noise, measure: gfvd, arm: Latent noise}
  - {subject: the Transformer instead of the CNN, measure: gfvd, arm: Transformer}
