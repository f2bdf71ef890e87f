# Is it the latents or the decoder that makes Latte's balls move more lawfully under the paper's objective?
# Run, in the checkout: pvvae study docs/results/decoder-balls/study.yaml folder=runs/studies/decoder-balls
# README.md has the design and the rules for reading it, which were fixed before the runs.
title: "Does the saving on balls come from the latents or from the decoder?"
folder: docs/results/decoder-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls. Both rows repeat those of the study of prediction. Each frozen encoder also gets a fresh decoder, which
  starts from random weights, sees one latent frame at a time, and only reconstructs. The same sampled latents are scored through both decoders.
  The main measure is the number of steps that Latte needs to reach the baseline's final path error through the fresh decoders.
variables: {videos: "toy:balls", size: mini}
seeds: [1, 2, 3, 4, 5]
stages:
  images:
    config: configs/vit/image_pretrain.yaml
    set: {data.held_out: "{held_out}"}
  vae:
    config: configs/vit/predictive.yaml
    set: {init: $images, data.held_out: "{held_out}", data.camera_motion: 0, objective.max_drop_ratio: 1.0}
  decoder:
    config: configs/vit/decoder_finetune.yaml
    set: {init: $vae, held_out.clips: 128}
  fresh:
    config: configs/vit/decoder_finetune.yaml
    set:
      init: null
      teacher: $vae              # supplies the frozen encoder; the targets are the real pixels
      backbone:
        name: paired
        latent_channels: 8
        peer: null
        encoder: &vit
          {name: vit, latent_channels: 8, patch: [4, 16, 16], width: 160, heads: 5, encoder_blocks: 2, decoder_blocks: 3, mlp_ratio: 2,
           rope_base: 10, attention: full, window: null, attention_backend: auto}
        # A student of another shape copies none of the teacher's decoder.
        decoder: {<<: *vit, attention: block_causal, window: 1, mlp_ratio: 3}
      objective.weight_diff: 0.0
      optimizer.lr: 4e-3
      steps: 1500
      held_out.clips: 128
  own_controls:
    config: docs/results/decoder-balls/controls.yaml
    set: {plugins: &plugins [tools/decoder_controls.py], vae: $decoder}
  fresh_controls:
    config: docs/results/decoder-balls/controls.yaml
    set: {plugins: *plugins, vae: $fresh}
  latents:
    config: configs/vit/extract_latents.yaml
    set: {vae: $vae, known: null, crops: null, camera_motion: 0, held_out: "{held_out}"}
  latte:
    config: configs/vit/latte.yaml
    set:
      plugins: *plugins
      latents: $latents
      denoiser.num_classes: 0
      history: 0.0
      history_groups: null
      optimizer.schedule: constant
      loop.evaluate_every: 250
      loop.log_every: 50
      early: {num: 1024, batch: 32, vae: $decoder, fvd: false}
      early.real: "{held_out}"
      early.metrics:
        fresh_path: {name: decoded_balls, decoder: $fresh, score: path_error}
        fresh_good: {name: decoded_balls, decoder: $fresh, score: good_clips}
        fresh_speed: {name: decoded_balls, decoder: $fresh, score: ball_speed}
        fresh_roundness: {name: decoded_balls, decoder: $fresh, score: roundness}
factors:
  latents:
    Reconstruction only:
      vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
    Paper's objective: {}
answer: {kind: curves, y: fresh_path, by: latents, steps: true}
measures:
  fresh_path: {stage: latte, of: held_out, value: metric_fresh_path, label: path error through the fresh decoder}
  path: {stage: latte, of: held_out, value: path_error, label: path error through its own decoder}
  fresh_good: {stage: latte, of: held_out, value: metric_fresh_good, label: good clips through the fresh decoder, better: higher}
  good: {stage: latte, of: held_out, value: good_clips, label: good clips through its own decoder}
  fresh_speed: {stage: latte, of: held_out, value: metric_fresh_speed, label: speed through the fresh decoder, better: higher}
  speed: {stage: latte, of: held_out, value: ball_speed, label: speed through its own decoder, better: higher}
  fresh_roundness: {stage: latte, of: held_out, value: metric_fresh_roundness, label: roundness through the fresh decoder, better: higher}
  roundness: {stage: latte, of: held_out, value: roundness, label: roundness through its own decoder}
  fresh_psnr: {stage: fresh, of: held_out, value: psnr, label: PSNR of the fresh decoder}
  psnr: {stage: decoder, of: held_out, value: psnr, label: PSNR of its own decoder}
  pca: {stage: decoder, of: held_out, value: pca_psnr, better: higher}
  fresh_floor: {stage: fresh_controls, value: rebuilt_path_error, label: path error of the fresh decoder's reconstructions}
  floor: {stage: own_controls, value: rebuilt_path_error, label: path error of its own decoder's reconstructions}
  planted: {stage: own_controls, value: planted_path_error, label: path error of a jump in the pixels}
  fresh_jump: {stage: fresh_controls, value: jump_path_error, label: path error of that jump through the fresh decoder}
  jump: {stage: own_controls, value: jump_path_error, label: path error of that jump through its own decoder}
claims:
  - {subject: The paper's objective, measure: fresh_path, arm: Paper's objective}
  - {subject: The paper's objective, measure: path, arm: Paper's objective}
