# What the tiny studies have in common: the whole method on scenes of 17 x 32 x 32, for two CPU cores.
# Two runs at once, one thread each: pvvae study FILE runs them so.
at_once: 2
shares:                              # runs that would be the same are taken from there
  - runs/studies/tiny/table4
  - runs/studies/tiny/table6
stages:
  scenes:
    command: "pvvae data scenes --out {run} --clips {clips} --seed 0 --size 32x32 --frames {frames}"
    set: {clips: 1024, frames: 17}
  unseen:
    command: "pvvae data scenes --out {run} --clips 128 --seed 1 --size 32x32 --frames {frames}"
    set: {frames: 17}
  images:
    config: tests/configs/studies/tiny/stages/image_pretrain.yaml
    set: {data.train: $scenes, data.held_out: $unseen}
  vae:
    config: tests/configs/studies/tiny/stages/predictive.yaml
    set: {init: $images, data.train: $scenes, data.held_out: $unseen}
  decoder:
    config: tests/configs/studies/tiny/stages/decoder_finetune.yaml
    set: {init: $vae, data.train: $scenes, data.held_out: $unseen}
  latents:
    config: tests/configs/studies/tiny/stages/extract_latents.yaml
    set: {vae: $vae, train: $scenes, held_out: $unseen}
  latte:
    config: tests/configs/studies/tiny/stages/latte.yaml
    set: {latents: $latents}
  samples:
    config: tests/configs/studies/tiny/stages/generate.yaml
    set: {latte: $latte, vae: $decoder}
  generated:
    config: tests/configs/studies/tiny/stages/evaluate_generation.yaml
    set: {samples: $samples, real: $scenes, controls: true, real_features: runs/studies/tiny/features}
  rebuilt:
    config: tests/configs/studies/tiny/stages/evaluate_reconstruction.yaml
    set: {vae: $decoder, predictor: $vae, clips: $unseen, controls: true, real_features: runs/studies/tiny/features}
data: vae
costs:
  parameters: {stage: rebuilt, value: parameters}
