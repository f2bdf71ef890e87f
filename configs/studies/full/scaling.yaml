# Superseded by configs/studies/scaling_law.yaml.
# The study on scaling at 256 pixels, with all ten sizes for every model, for Slurm. It has never run on a GPU, and stores 220 GB of crops.
# Run: pvvae data prepare VIDEOS data/mine --short-side 512 --store video; pvvae study configs/studies/full/scaling.yaml --slurm
# Add --dry-run for the jobs and GPU-hours; early stopping makes most runs far shorter.
extends: ../scaling.yaml
title: "How much data do a denoiser and a VAE need, at 256 pixels?"
folder: runs/studies/full/scaling
note: >-
  Each seed draws its own nested subsets of the source videos, and each run ends at its best step on the held-out clips, which pan and zoom.
  The denoiser's loss is the flow loss, on the latents of one VAE that was trained on all videos. The loss of the other VAEs is the MSE of
  reconstructions. Compare losses only within a curve, or between the two VAEs.
at_once: 1
slurm: {nodes: 1, gpus-per-node: 8, cpus-per-task: 40, time: 2-00:00:00, at_once: 4}
stages:
  clips: {set: {height: 256, width: 256, num: 65536, num_held_out: 512, workers: 4}}
  encoder: {config: configs/lapped/gpu/study.yaml, set: {data.train: $clips/train}, common: true}
  latents: {config: configs/lapped/gpu/latents.yaml, set: {vae: $encoder}}
  model: {config: configs/tube/gpu.yaml, set: {loop.log_every: 50, loop.patience: 5}}
cells: null
factors:
  model:
    Denoiser:
      model: {steps: 100000, history: 1.0, label_dropout: 0.0, validation_clips: 512}
    VAE without prediction:
      model: &vae
        config: configs/lapped/gpu/study.yaml
        steps: 100000
        data.buckets: [{frames: 17, height: 256, width: 256, batch: 4}]
        held_out: {clips: 256, height: 256, width: 256}
        engine.ema_decay: 0.999
        discriminator: null      # a GAN that starts late would raise the MSE, and so end the run
    VAE with prediction: {model: *vae}
  videos:
    1/512: {model: {loop.evaluate_every: 100}}
    1/256: {model: {loop.evaluate_every: 100}}
    1/128: {model: {loop.evaluate_every: 200}}
    1/64: {model: {loop.evaluate_every: 200}}
    1/32: {model: {loop.evaluate_every: 500}}
    1/16: {model: {loop.evaluate_every: 500}}
    1/8: {model: {loop.evaluate_every: 1000}}
    1/4: {model: {loop.evaluate_every: 1000}}
    1/2: {model: {loop.evaluate_every: 2000}}
    1: {model: {loop.evaluate_every: 2000}}
