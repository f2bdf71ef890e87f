# Figure 1a at tiny size: gFVD while Latte learns, over steps and its own hours, on scenes; Wan2.2's layout at equal size in Wan2.2's place.
# Run: pvvae study tests/configs/studies/tiny/convergence.yaml
# Wan2.2's own weights are of a network a thousand times as large, so its layout (arch/wan.py) is trained here as ours is, without
# prediction: 712,188 parameters, where the Transformer has 711,808. One level is left out, so that its stride is ours, t4 s8.
# As in Figure 1a, the arms differ in network and objective at once; when.yaml and shapes.yaml change the objective alone.
extends: from_scratch.yaml
title: "Figure 1a at tiny size: convergence of Latte"
folder: runs/studies/tiny/convergence
shares: []
note: >-
  Wan2.2's layout stands for Wan2.2's VAE: 0.71M parameters like our Transformer, trained on the same scenes, no pretrained weights. Both learn from
  scratch, for 640 steps of 4 clips: an image stage would hide what they differ in ("when prediction lowers gFVD"). Scenes of 17 x 32 x 32 of
  plain pictures, 1,024 to learn from; no GAN. FVD of 48 samples of 100 Euler steps, by the fine-tuned decoder, against 48 scenes: compare rows,
  not papers.
stages:
  vae: {set: {data.buckets: &buckets [{frames: 17, height: 32, width: 32, batch: 4}]}}
  decoder: {set: {steps: 100, data.buckets: *buckets, optimizer.lr: 3.0e-4}}
  latte:
    set:
      denoiser.width: 64
      denoiser.heads: 2
      batch: 16
      optimizer.lr: 3.0e-3
      engine.ema_decay: 0.95   # an average over 100 steps would lag behind by a whole look
      early: {num: 48, batch: 24, real: $scenes, real_features: runs/studies/tiny/features, vae: $decoder, sampler: {steps: 100}, target: 800}
      loop.evaluate_every: 100
costs: null                    # nothing is rebuilt
data: latte
answer: {kind: curves, y: early, by: vae}
factors:
  vae:
    Wan2.2 layout:
      vae: {backbone: &wan {name: wan, latent_channels: 16, encoder_width: 10, decoder_width: 16, multipliers: [1, 2, 2], blocks: 2, time: [true, true], shortcuts: true, patch: 2}, objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}
      decoder: {backbone: *wan}
    PV-VAE: {vae: {backbone.width: 96}, decoder: {backbone.width: 96}}
measures:
  early: {stage: latte, of: held_out, value: fvd, label: gFVD}
claims:
  - {subject: the method, measure: early, arm: PV-VAE, against: Wan2.2 layout}
