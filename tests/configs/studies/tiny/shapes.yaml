# Ours: does prediction lower gFVD where VAEs do predict? One bright shape goes its way over a dark ground, 17 x 32 x 32.
# Run: pvvae study tests/configs/studies/tiny/shapes.yaml
# What such a shape does next is known as soon as it has moved. An error below repetition's over whole frames does not show that a VAE
# knows it: letting the shape fade is enough for that. So gFVD counts only if, in every seed, the error on the shape's own pixels is at
# least 25% below repetition's, and the shape ends at most half as far from its true place.
# Sizes were chosen on seed 9, by prediction and by speed, without any FVD. It takes three hours of one core.
extends: base.yaml
title: "Where VAEs do predict, at tiny size"
folder: runs/studies/tiny/shapes
shares: []
note: >-
  Clips of one shape that goes left, right, up, down or round, 17 x 32 x 32; 4,096 to learn from. A small Transformer learns them from
  scratch for 10,000 steps, and both arms get the same fine-tuning of the decoder; neither GAN nor LPIPS. Latte takes 2,000 steps. Its 1,024
  samples have two judges: I3D (16 frames, against 1,024 clips), and a tracker that follows each shape, which was asked to go a certain way.
stages:
  scenes: {command: "pvvae data shapes --out {run} --clips 4096 --seed 0 --side 32"}
  real: {command: "pvvae data shapes --out {run} --clips 1024 --seed 0 --side 32"}   # the first of those: the same for all seeds
  unseen: {command: "pvvae data shapes --out {run} --clips 128 --seed 1 --side 32 --shards 2"}
  vae:
    set:
      backbone: &network
        name: vit
        latent_channels: 16
        patch: [4, 8, 8]
        width: 96
        heads: 4
        encoder_blocks: 1
        decoder_blocks: 2
        mlp_ratio: 2
        rope_base: 10          # on 4 x 4 tokens most pairs would hardly turn with 10,000
        attention: full
        window: null
        attention_backend: auto
      objective.weight_lpips: 0.0
      init: null
      steps: 10000
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 3}]
      loop: {log_every: 250, evaluate_every: 1000, checkpoint_every: 1000}
  futures:
    config: configs/shared/evaluate_shape_futures.yaml
    set: {vae: $vae, side: 32}
  decoder: {set: {backbone: *network, objective.weight_lpips: 0.0, steps: 300, optimizer.lr: 3.0e-4}}
  latte:
    set:
      denoiser.width: 64
      denoiser.heads: 2
      steps: 2000
      batch: 16
      optimizer: {lr: 3.0e-3, schedule: cosine, final_ratio: 0.02, warmup: 20}
  samples: {set: {num: 1024, sampler.steps: 25}}
  generated: {set: {num: 1024, real: $real, fvd_frames: first16}}
  rebuilt: {set: {fvd_frames: first16}}
  judged:
    config: configs/shared/evaluate_shapes.yaml
    set: {samples: $samples}
factors:
  objective:
    Reconstruction: {vae: {objective.max_drop_ratio: 0.0}}
    Prediction: {}
seeds: [0, 1, 2, 3, 4]
measures:
  moving: {stage: futures, value: moving_against_repeated, label: error on moving pixels beyond repetition's, unit: × repetition's}
  distance: {stage: futures, value: predicted_distance, label: distance from the true place}
  repeated: {stage: futures, value: repeated_distance, label: that of repetition}
  gfvd: {stage: generated, value: fvd}
  followed: {stage: judged, value: followed, label: share with a shape, better: higher}
  way: {stage: judged, value: right_way, label: share going the right way, better: higher}
  direction: {stage: judged, value: degrees_off, label: direction error, unit: "°"}
  speed: {stage: judged, value: speed_error, label: speed error}
  unsteady: {stage: judged, value: unsteadiness, label: unsteadiness of speed}
  psnr: {stage: rebuilt, value: psnr}
  rfvd: {stage: rebuilt, value: rfvd}
claims:
  - {subject: prediction, measure: moving, arm: Prediction, against: Reconstruction}
  - {subject: prediction, measure: gfvd, arm: Prediction, against: Reconstruction}
  - {subject: prediction, measure: way, arm: Prediction, against: Reconstruction}
  - {subject: prediction, measure: direction, arm: Prediction, against: Reconstruction}
  - {subject: prediction, measure: speed, arm: Prediction, against: Reconstruction}
  - {subject: prediction, measure: unsteady, arm: Prediction, against: Reconstruction}
