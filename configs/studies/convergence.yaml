# Figure 1a: gFVD while Latte learns, over steps and over time, against Wan2.2's VAE, on UCF101.
# In the paper: "52% faster convergence" (here: steps to Wan2.2's last gFVD), and a gFVD lower by 34.42: 146.37 against 180.79 (Figure 1, Table 1).
# Run: pvvae study configs/studies/convergence.yaml
# Every point is 2,048 samples of 100 Euler steps (section 4.1), decoded by the fine-tuned decoder; Wan2.2's by its own, from
# weights/Wan2.2-TI2V-5B-Diffusers/vae. The page draws gFVD over steps and over GPU-hours, which are Latte's own: its training steps up to
# each look, times its GPUs. Neither VAE's training is in them (Wan2.2's was trained elsewhere), nor is sampling.
extends: base.yaml
title: "Figure 1a: convergence of Latte, against Wan2.2's VAE"
folder: runs/studies/convergence
stages:
  latte:
    set:
      early.num: 2048
      early.real: data/ucf101/train
      early.random_start: true
      early.vae: $decoder
      early.sampler.steps: 100
      early.target: 180.79     # Wan2.2's in the paper: every Latte ends with the steps to it
      loop.evaluate_every: 25000
costs: null                    # nothing is rebuilt
data: latte                    # of Wan2.2's row nothing else is trained
answer: {kind: curves, y: early, by: vae}
factors:
  vae:
    Wan2.2 VAE:
      latents: {vae: {name: wan2.2, weights: weights/Wan2.2-TI2V-5B-Diffusers/vae}}
      latte: {early.vae: null, denoiser.latent_channels: 48}
    # Ours: how much of it is prediction's.
    Without prediction: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    PV-VAE: {}
seeds: [0, 1, 2]
measures:
  early: {stage: latte, of: held_out, value: fvd, label: gFVD}
claims:
  - {subject: the method, measure: early, arm: PV-VAE, against: Wan2.2 VAE}
  - {subject: prediction, measure: early, arm: PV-VAE, against: Without prediction}
paper:
  Wan2.2 VAE: {early: 180.79}
  PV-VAE: {early: 146.37}
with_variables:
  stages:
    latte: {set: {early.num: "{samples.num}", early.real: "{generated.real}", early.target: null, loop.evaluate_every: "{0.2 * steps}"}}
