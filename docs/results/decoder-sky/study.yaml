# Is it the latents or the decoder that makes Latte's samples of flying objects move like real ones?
# Run, in the checkout: pvvae study docs/results/decoder-sky/study.yaml folder=runs/studies/decoder-sky
# ../prediction-sky/README.md has the design and the rules for reading it, which were fixed before the runs.
title: "Does the saving on flying objects come from the latents or from the decoder?"
folder: docs/results/decoder-sky
shares: [runs/studies/prediction/footage]
note: >-
  Both rows have the encoders of the study of prediction, and the same Latte with the same seed. Each frozen encoder gets a fresh decoder, which
  starts from random weights, sees one latent frame at a time, and only reconstructs. The main measure is the number of steps that Latte needs to
  reach the baseline's final track distance through those decoders.
variables: {videos: ../shared/video/sky.csv, prepare.files: ../shared/video/sky, size: mini}
seeds: [1, 2, 3, 4, 5]
stages:
  clips:
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 512, repeat: true, camera_motion: 0.0, min_scale: 1.0}
    common: true
  images:
    config: configs/vit/image_pretrain.yaml
    set:
      backbone: &shape {patch: [4, 16, 16], latent_channels: 8, width: 160, heads: 5, rope_base: 10}
      data.held_out: "{held_out}"
      data.min_scale: 1.0
  vae:
    config: configs/vit/predictive.yaml
    set:
      <<: &whole {data.held_out: "{held_out}", data.min_scale: 1.0, data.camera_motion: 0.0, data.held_out_camera_motion: 0.0, held_out.clips: 128}
      init: $images
      backbone: *shape
      steps: 2000
      objective: {max_drop_ratio: 0.75, drop: sample}
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 32}]
      optimizer: {lr: 3.5e-3, weight_decay: 0.02, cooldown: 0.6}
  latents:
    config: configs/vit/extract_latents.yaml
    set: {vae: $vae, held_out: "{held_out}", crops: null, camera_motion: 0.0, num: 32768, batch: 64}
  fresh:
    config: configs/vit/decoder_finetune.yaml
    set:
      <<: *whole
      init: null
      teacher: $vae              # supplies the frozen encoder; the targets are the real pixels
      backbone:
        name: paired
        latent_channels: 8
        peer: null
        encoder: &vit
          {<<: *shape, name: vit, encoder_blocks: 2, decoder_blocks: 3, mlp_ratio: 2, attention: full, window: null, attention_backend: auto}
        # A student of another shape copies none of the teacher's decoder.
        decoder: {<<: *vit, attention: block_causal, window: 1, mlp_ratio: 3}
      objective: {weight_diff: 0.0, weight_lpips: 0.0, weight_gan: 0.0}
      discriminator: null
      optimizer.lr: 4e-3
      steps: 1500
  latte:
    config: configs/vit/latte.yaml
    set:
      latents: $latents
      steps: 1000
      batch: 48
      time_shift: 40
      denoiser: {num_classes: 0, depth: 6, heads: 3, positions: sinusoids, target: clean}
      history: 0.0
      optimizer: {schedule: constant, lr: 6e-3}
      early: {num: 512, batch: 64, real: $clips/held_out, vae: $fresh, fvd: false, tracks: true, sampler: {method: midpoint, steps: 10}}
      loop: {evaluate_every: 125, log_every: 25}
factors:
  latents:
    Reconstruction only:
      vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Paper's objective: {}
answer: {kind: curves, y: tracks, by: latents, steps: true}
measures:
  tracks: {stage: latte, of: held_out, value: track_distance, label: track distance}
  floor: {stage: latte, of: held_out, value: track_distance_floor, label: track distance of reconstructions}
  psnr: {stage: fresh, of: held_out, value: psnr}
  pca: {stage: fresh, of: held_out, value: pca_psnr, better: higher, optional: true}
claims:
  - {subject: The paper's objective, measure: tracks, arm: Paper's objective}
