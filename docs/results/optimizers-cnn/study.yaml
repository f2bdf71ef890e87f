# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/optimizers-cnn/study.yaml --report --out report/optimizers-cnn
extends: ../../../configs/studies/optimizers.yaml
folder: docs/results/optimizers-cnn
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: data/droid_64, size: tiny, camera_motion: 1, backbone: cnn}
with_size:                       # without the row that was not run, and its claims
  tiny:
    factors: {optimizer: {Muon for Latte too: null}}
    claims:
      - {subject: Muon, measure: psnr, arm: Muon}
      - {subject: Muon in a quarter of the steps, measure: psnr, arm: Muon, against: AdamW four times as long}
      - {subject: A VAE trained with Muon in a quarter of the steps, measure: motion, arm: Muon, against: AdamW four times as long}
      - {subject: A VAE trained with Muon in a quarter of the steps, measure: gfvd, arm: Muon, against: AdamW four times as long}
      - {subject: Muon in a quarter of the steps, measure: lpips, arm: Muon, against: AdamW four times as long}
      - {subject: Muon in half the steps, measure: psnr, arm: Muon, against: AdamW twice as long}
      - {subject: Muon in half the steps, measure: lpips, arm: Muon, against: AdamW twice as long}
      - {subject: A VAE trained with Muon, measure: motion, arm: Muon}
      - {subject: A VAE trained with Muon, measure: gfvd, arm: Muon}
      - {subject: recoding the latents, measure: motion, arm: Recoded control, against: Muon, expected: worse}
      - {subject: Recoding the latents, measure: gfvd, arm: Recoded control, against: Muon}
note: >-
  Each CNN trains with the paper's objective from random weights, at the best learning rate of its own sweep. Latte then learns to continue clips
  from 5 frames, with AdamW. The positive control has Muon's latents, recoded losslessly but nonlinearly. Some runs shared their CPU cores, so
  the hours on this page cannot be compared.
