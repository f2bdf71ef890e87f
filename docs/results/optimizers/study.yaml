# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/optimizers/study.yaml --report --out report/optimizers
extends: ../../../configs/studies/optimizers.yaml
folder: docs/results/optimizers
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: data/droid_64, size: tiny, camera_motion: 1}
with_size:                       # without the row that was not run, and its claims
  tiny:
    factors: {optimizer: {AdamW twice as long: null}}
    claims:
      - {subject: Muon, measure: psnr, arm: Muon}
      - {subject: Muon in a quarter of the steps, measure: psnr, arm: Muon, against: AdamW four times as long}
      - {subject: A VAE trained with Muon in a quarter of the steps, measure: motion, arm: Muon, against: AdamW four times as long}
      - {subject: A VAE trained with Muon in a quarter of the steps, measure: gfvd, arm: Muon, against: AdamW four times as long}
      - {subject: Muon in a quarter of the steps, measure: lpips, arm: Muon, against: AdamW four times as long}
      - {subject: A VAE trained with Muon, measure: motion, arm: Muon}
      - {subject: A VAE trained with Muon, measure: gfvd, arm: Muon}
      - {subject: Muon for Latte, measure: motion, arm: Muon for Latte too, against: Muon}
      - {subject: Muon for Latte, measure: gfvd, arm: Muon for Latte too, against: Muon}
      - {subject: recoding the latents, measure: motion, arm: Recoded control, against: Muon, expected: worse}
      - {subject: Recoding the latents, measure: gfvd, arm: Recoded control, against: Muon}
note: >-
  The two claims about generation against "AdamW four times as long" were added after the scores were known, and the motion explained does
  not confirm the one about gFVD. They do not show that Muon's latents are harder to generate. Each VAE trains with the paper's objective from
  random weights, at the best learning rate of its own sweep. Latte then learns to continue clips from 5 frames, at a learning rate that was
  swept on AdamW's latents; only the third row trains it with Muon and sweeps again. The positive control has Muon's latents, recoded losslessly but
  nonlinearly. No decoder is fine-tuned, so read gFVD beside the FVD of reconstructions.
