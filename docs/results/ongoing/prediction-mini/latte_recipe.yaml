# Chooses Latte's recipe for configs/studies/prediction.yaml at size=mini, on the latents of its baseline alone.
# Run: pvvae study docs/results/ongoing/prediction-mini/latte_recipe.yaml videos=data/droid
# Samples are compared with training clips, so no held-out clip takes part in the choice.
title: "Latte's recipe at size=mini"
folder: runs/studies/latte_recipe
shares: [runs/studies/prediction]
note: Every row learns the latents of one VAE, which was trained without prediction. Each changes one thing in the size's recipe.
variables: {videos: data/mine, size: mini}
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
    set: {samples: $samples, num: 256, controls: true, real_features: runs/studies/features}
factors:
  recipe:
    The size's: {}
    Weighted channels: {latte: {channel_weighting: 0.5}}
    No time shift: {latte: {time_shift: null}, samples: {sampler.time_shift: null}}
    Time shift of 8: {latte: {time_shift: 20}, samples: {sampler.time_shift: 20}}
    100 sampling steps: {samples: {sampler.steps: 100}}
    8 blocks: {latte: {denoiser.depth: 8}}
    Four times as long: {latte: {steps: 6000}}
measures:
  gfvd: {stage: generated, value: fvd}
  steadiness: {stage: generated, value: steadiness}
  speed: {stage: generated, value: speed, better: higher}
