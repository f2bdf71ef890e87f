# A scaling law of the Transformer under Muon, tested on a run with ten times the FLOPs and three times the videos. About 15 core-hours.
# Run: pvvae study configs/studies/tiny/forecast.yaml videos=DIR
# It needs 243 training videos. Commit its forecast, then repeat the command with withheld=true.
# Our own test was inconclusive, because it had quick_sweeps=true, which chose too high learning rates.
extends: ../scaling_law.yaml
title: "Does a law forecast a run of ten times the FLOPs?"
folder: runs/studies/tiny/forecast
note: >-
  Every VAE trains with Muon from random weights, at its width's own learning rate, with the paper's objective but no GAN or image stage. The
  loss is the MSE of reconstructions, with pixels in [-1, 1]. Half of the held-out videos choose the length, and the others are reported.
variables: {size: tiny, optimizer: muon}
stages:
  vae: {sweep: {times: [0.25, 0.5, 1, 2, 4]}}
sizes:
  tiny:                          # 64 latent channels leave the loss room to fall
    clips: {num_held_out: 256, height: 32, width: 32}
    vae:
      steps: 1000
      backbone.latent_channels: 64
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 16}]
      held_out.height: 32
      held_out.width: 32
      objective.lpips_frames: 1
laws:
  VAE: {withheld_length: 5}
  Latte: null
