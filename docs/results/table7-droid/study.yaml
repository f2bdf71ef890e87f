# The paper's Table 7 on real video. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/table7-droid/study.yaml folder=runs/studies/table7-droid --at-once 2
# The target is that every network beats the PCA by 1 dB. After 7,884 steps, the CNN led by 0.9 dB on validation clips, so it gets 12,000.
# The positive control is the Transformer with a tenth of the FLOPs on videos.
extends: ../../../configs/studies/backbones.yaml
folder: docs/results/table7-droid
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables:
  videos: data/droid
  size: mini
  camera_motion: 1.0
  latent: t4s8c16
  networks: [docs/results/table7-droid/tuned_cnn.yaml, vit, docs/results/table7-balls/causal.yaml, vit_plus]
  equal: flops
stages:
  vae:
    set:
      steps: 12000
      data.buckets: [{frames: 17, height: 32, width: 32, batch: 8}]
      data.camera_motion: "{camera_motion}"
      data.held_out_camera_motion: "{camera_motion}"
      loop.evaluate_every: 1000
    sweep: {times: [0.125, 0.25, 0.5, 1, 2]}
  rebuilt: {set: {added_camera_motion: "{camera_motion}"}}
factors:
  backbone:
    Short control: {images: {network: vit, rate_of: vit}, vae: {network: vit, rate_of: vit, flops: 5.5e12}}
claims:
  - {subject: The Transformer, measure: psnr, arm: vit}
  - {subject: The Transformer, measure: lpips, arm: vit}
  - {subject: The Transformer, measure: motion, arm: vit}
  - {subject: Causal attention, measure: psnr, arm: causal, against: vit}
  - {subject: Causal attention, measure: motion, arm: causal, against: vit}
  - {subject: Our head, measure: psnr, arm: vit_plus, against: vit}
  - {subject: training for a tenth of the FLOPs, measure: psnr, arm: Short control, against: vit, expected: worse}
