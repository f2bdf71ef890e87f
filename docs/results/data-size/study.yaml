# A forecast on real video: vit_plus on at most 32 videos of DROID, forecast for all 827. This design was committed before its runs.
# Run, in the checkout: pvvae study docs/results/data-size/study.yaml folder=runs/studies/data-size --at-once 2
# The recipe is that of size=mini, unchanged. There is one attempt, and the measure is the held-out MSE after the last step.
# The forecast was committed before `all` was added. To repeat that order, begin with "subsets=[2, 4, 8, 16, 32]".
# The target is an error below 3%, and below half of the error of repeating the loss at 32 videos.
extends: ../../../configs/studies/data_size.yaml
title: What more videos would gain
folder: docs/results/data-size
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: data/droid, size: mini, backbone: vit_plus, subsets: [2, 4, 8, 16, 32, all], forecast: 827}
seeds: [0, 1, 2]
stages:
  images: {set: &validation {held_out.clips: 256, loop.evaluate_every: 2500}}
  vae: {set: *validation}
