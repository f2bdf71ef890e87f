# Chooses Latte's recipe for size=mini and for configs/studies/prediction.yaml, on the latents of that study's baseline alone.
# Run: pvvae study docs/results/latte-recipe/study.yaml --report --out report/latte-recipe
title: "Latte's recipe at size=mini"
folder: docs/results/latte-recipe
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  Every row learns the latents of one VAE, which was trained without prediction. Samples are compared with training clips, so no held-out
  clip takes part in the choice. The rows were added one after another, each with one seed, so small differences mean nothing.
variables: {videos: data/droid, size: mini}
seeds: [0]
stages:
  images: {config: configs/vit/image_pretrain.yaml}
  vae:
    config: configs/vit/predictive.yaml
    set: {init: $images, objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
  decoder: {config: configs/vit/decoder_finetune.yaml, set: {init: $vae}}
  latents: {config: configs/vit/extract_latents.yaml, set: {vae: $vae, held_out: null}}
  latte: {config: configs/vit/latte.yaml, set: {latents: $latents, denoiser.num_classes: 0}}
  samples: {config: configs/vit/generate.yaml, set: {latte: $latte, vae: $decoder, num: 256}}
  generated:
    config: configs/vit/evaluate_generation.yaml
    set: {samples: $samples, num: 256, real_features: runs/studies/features}
factors:
  recipe:
    First recipe:                # uniform times with a shift of 4
      latte: &first {optimizer.lr: 4e-3, denoiser.heads: 3, times: uniform, time_shift: 80}
      samples: &shifted {sampler.time_shift: 80}
      generated: {controls: true}
    Weighted channels:
      latte: {<<: *first, channel_weighting: 0.5}
      samples: *shifted
    100 sampling steps:
      latte: *first
      samples: {<<: *shifted, sampler.steps: 100}
    Higher rate and 6 heads:
      latte: {times: uniform, time_shift: 80}
      samples: *shifted
    Also logit-normal times: {}  # the size's recipe
    Also a temperature of 0.8:
      samples: {sampler.temperature: 0.8}
    Also 5000 steps:
      latents: &kept {held_out: "{held_out}"}   # as in prediction.yaml, which can then reuse the run
      latte: {steps: 5000}
    Also 8 blocks and 2500 steps:
      latents: *kept
      latte: {steps: 2500, denoiser.depth: 8}
measures:
  gfvd: {stage: generated, value: fvd}
  steadiness: {stage: generated, value: steadiness}
  speed: {stage: generated, value: speed, better: higher}
  real_steadiness: {stage: generated, value: real_steadiness, label: steadiness of real clips, better: higher}
  real_speed: {stage: generated, value: real_speed, label: speed of real clips, better: higher}
