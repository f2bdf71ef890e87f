# The CNN against the Transformer under Muon, for reconstruction alone: equal training FLOPs, and 64 latent channels at every size.
# Run: pvvae study configs/studies/backbones_muon.yaml videos=DIR size=small
# After optimizers.yaml with the same variables, only the CNN is left to train.
title: "CNN or Transformer, with Muon at equal FLOPs"
folder: runs/studies/backbones_muon
shares: [runs/studies/optimizers]
note: >-
  Both VAEs train with Muon and the paper's objective, from random weights and in one stage. The CNN gets the Transformer's budget of FLOPs,
  and each gets the best learning rate of its own sweep. LPIPS is also a training loss.
variables: {videos: data/mine, size: full, camera_motion: 0}
seeds: [0, 1, 2]
count_optimizer: true            # at small sizes, Muon's FLOPs exceed the Transformer's own
stages:
  clips:
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 2048, repeat: true, camera_motion: "{camera_motion}"}
    common: true
  vae:
    config: configs/vit/predictive.yaml
    set:
      init: null
      data.held_out: $clips/held_out
      data.camera_motion: "{camera_motion}"
      held_out.clips: 128
      engine.activation_checkpointing: none   # recomputing would count as FLOPs
    flops: baseline
    sweep: {quick_share: 0.5}
sizes:                           # as in optimizers.yaml
  tiny:
    clips: {num_held_out: 256, height: 32, width: 32}
    vae:
      backbone.latent_channels: 64
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 16}]
      held_out.height: 32
      held_out.width: 32
      loop.evaluate_every: 40
  cnn_tiny:
    vae: {backbone.encoder_channels: [4, 16, 32, 64, 128], backbone.decoder_channels: [8, 16, 32, 64, 64]}
  mini:
    clips: {num_held_out: 256}
    vae: {objective.weight_lpips: 1.0, objective.lpips_frames: 2}
  mini_muon: {vae: {optimizer.lr: auto}}
with_size: {mini: {variables: {camera_motion: 1.0}}}
with_balls: {variables: {camera_motion: 0}}
factors:
  backbone:
    Transformer:
      vae: &muon {optimizer.name: muon, optimizer.lr: auto}
    CNN:
      vae: {<<: *muon, config: configs/cnn/predictive.yaml}
answer: {kind: curves, y: psnr, summary: true}
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
  pca: {stage: vae, of: held_out, value: pca_psnr, better: higher, optional: true}
  lpips: {stage: vae, of: held_out, value: lpips}
  cell_pattern: {stage: vae, of: held_out, value: cell_pattern, optional: true}
  flicker: {stage: vae, of: held_out, value: flicker, optional: true}
  psnr_flicker: {stage: vae, of: held_out, value: psnr_flicker, optional: true}
  first_frame_shift: {stage: vae, of: held_out, value: first_frame_shift, optional: true}
claims:
  - {subject: The CNN, measure: psnr, arm: CNN}
  - {subject: The CNN, measure: lpips, arm: CNN}
