title: A sweep and a budget
folder: runs/swept
variables: {videos: videos, size: least.yaml}
seeds: [0]
stages:
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: null, steps: 8}
    flops: baseline
    sweep: {rates: [1e-4, 1e-2], share: 0.25}
factors:
  depth:
    shallow: {}
    deep: {vae: {backbone.decoder_blocks: [0, 1, 1, 1, 1], rate_of: shallow}}
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
