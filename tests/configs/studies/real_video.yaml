# The benchmark: which latents does a small Latte learn best, on real video?
# Run: pvvae data prepare VIDEOS data/mine --short-side 64; pvvae study tests/configs/studies/real_video.yaml
# It needs 64 training videos and 512 held-out clips.
title: "Which latents does Latte learn best on real video?"
folder: runs/studies/real_video
note: >-
  Latte gets the first 5 frames of 512 held-out clips of 17 x 64 x 64 and generates the other 12, which are judged. gFVD is the main
  measure. Its I3D sees 64 pixels instead of 224, so compare it only within this page. All latents are t4 s16 c64. Each VAE trains for
  about 7 CPU minutes; its decoder is then fine-tuned, and the same Latte learns the same quarter of the training clips.
at_once: 2
seeds: [0, 1, 2]
stages:
  videos:
    command: "pvvae data subset {train} --videos --fraction {fraction} --seed 0 --out {run}"
    set: {train: &train data/mine/train, fraction: 1}
  pool:
    command: "pvvae data subset {train} --fraction 1/4 --seed 0 --out {run}"
    set: {train: *train}
  vae:
    config: configs/lapped/cpu/cnn.yaml
    set:
      steps: 1200
      data.train: $videos
      data.held_out: null
      data.slots: 1
      data.buckets: &buckets [{frames: 17, height: 64, width: 64, batch: 4}]
  decoder:
    config: configs/lapped/cpu/decoder_finetune.yaml
    set:
      steps: 50
      init: $vae
      data.train: $videos
      data.held_out: null
      data.slots: 1
      data.buckets: *buckets
      optimizer.warmup: 5
  latents:
    config: configs/box/lapped/latents.yaml
    set: {vae: $vae, train: $pool, held_out: null}
  latte:
    config: configs/box/stages/latte.yaml
    set:
      latents: $latents
      denoiser.latent_channels: 64
      denoiser.num_classes: 0
      denoiser.depth: 4
      denoiser.width: 128
      denoiser.heads: 4
      denoiser.mlp_ratio: 2.0
      denoiser.positions: rope
      steps: 750
      batch: 12
      label_dropout: 0.0
      history: 1.0
      time_shift: 1280           # a shift of 2 towards noise; this and the sizes come from a pilot on validation clips
      optimizer.lr: 3.0e-3
      optimizer.betas: [0.9, 0.99]
      engine.ema_decay: 0.98
      loop.log_every: 50
      loop.evaluate_every: 250
      early:
        num: 36
        batch: 12
        known: 2
        real: &held_out data/mine/held_out
        random_start: true
        real_features: &features runs/studies/features
        vae: $decoder
        fvd_side: 64
        sampler: {steps: 10}
        shown: 0
  continued:
    config: configs/shared/evaluate_continuation.yaml
    set: {latte: $latte, vae: $decoder, predictor: $vae, clips: *held_out, real_features: *features, batch: 24, fvd_side: 64, sampler.steps: 10}
data: vae
factors:
  latents:                       # in order of importance, which is the order of the runs
    Reconstruction: {vae: &plain {objective.max_drop_ratio: 0.0}}
    PV-VAE: {}
    PCA:
      vae: &pca {backbone: {name: pca, latent_channels: 64, stride: [4, 16]}, steps: 1, optimizer.lr: 0.0, objective.max_drop_ratio: 0.0}
      decoder: *pca
    Reconstruction at equal PSNR:   # extrapolated: in the pilot, scales 0.18 and 0.35 cost 0.31 and 0.64 dB, and prediction 0.15
      vae: {objective.max_drop_ratio: 0.0, objective.regularizers.noise: {name: latent_noise, mode: add, scale: 0.09}}
    Reconstruction 1/4: {vae: *plain, videos: {fraction: 1/4}}
    PV-VAE 1/4: {videos: {fraction: 1/4}}
    Reconstruction 1/16: {vae: *plain, videos: {fraction: 1/16}}
    PV-VAE 1/16: {videos: {fraction: 1/16}}
    Reconstruction 1/64: {vae: *plain, videos: {fraction: 1/64}}
    PV-VAE 1/64: {videos: {fraction: 1/64}}
    Transformer:
      vae: &vit {backbone: {name: lapped_vit, latent_channels: 64, channels: [32, 96, 128], encoder_blocks: [2, 1, 1], decoder_blocks: [2, 2, 1], predictor_blocks: 2, expansion: 1, width: 128, heads: 4, mlp_ratio: 2, rope_base: 100, attention: block_causal, window: null, attention_backend: auto}}
      decoder: *vit
    Wan2.2 layout:               # without prediction; a step costs six times as much, so it takes a sixth of the clips
      vae: {backbone: &wan {name: wan, latent_channels: 64, encoder_width: 8, decoder_width: 8, multipliers: [1, 2, 4, 4], blocks: 2, time: [false, true, true], shortcuts: true, patch: 2}, steps: 400, data.buckets: &pair [{frames: 17, height: 64, width: 64, batch: 2}], objective.max_drop_ratio: 0.0, optimizer.lr: 1.0e-3}
      decoder: {backbone: *wan, steps: 20, data.buckets: *pair}
    # The strengths below are first guesses.
    Infilling: {vae: {objective.masking: {name: infill}, objective.drop: batch}}
    Latent noise (l-DeTok): {vae: {objective.regularizers.noise: {name: latent_noise, scale: 1.0}}}
    Local correlation (SSVAE): {vae: {objective.regularizers.lcr: {name: local_correlation, weight: 0.1}}}
answer:
  kind: benchmark
  y: gfvd
  x: unique_samples
  curves:
    Reconstruction: [Reconstruction, Reconstruction 1/4, Reconstruction 1/16, Reconstruction 1/64]
    PV-VAE: [PV-VAE, PV-VAE 1/4, PV-VAE 1/16, PV-VAE 1/64]
measures:
  gfvd: {stage: continued, value: fvd, untrained: untrained}
  reconstruction: {stage: continued, value: reconstruction_fvd, label: FVD of reconstructions}
  untrained: {stage: continued, value: untrained_fvd, label: FVD untrained}
  frozen: {stage: continued, value: frozen_fvd, label: FVD frozen frame}
  motion: {stage: continued, value: motion_distance}
  frozen_motion: {stage: continued, value: frozen_motion_distance, label: Motion distance frozen frame}
  error: {stage: continued, value: future_mse, label: MSE generated}
  frozen_error: {stage: continued, value: frozen_future_mse, label: MSE frozen frame}
  psnr: {stage: continued, value: psnr}
  prediction: {stage: continued, value: moving_error_ratio, label: VAE's prediction error over a blur's, optional: true}
  early: {stage: latte, of: held_out, value: fvd, label: gFVD of 36 clips}
claims:
  - {subject: prediction, measure: gfvd, arm: PV-VAE}
  - {subject: prediction at equal PSNR, measure: gfvd, arm: PV-VAE, against: Reconstruction at equal PSNR}
  - {subject: a trained VAE instead of the PCA, measure: gfvd, arm: Reconstruction, against: PCA}
  - {subject: the Transformer instead of the CNN, measure: gfvd, arm: Transformer, against: PV-VAE}
  - {subject: PV-VAE instead of Wan2.2's layout, measure: gfvd, arm: PV-VAE, against: Wan2.2 layout}
