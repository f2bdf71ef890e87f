# Pans again, each VAE with its decoder fine-tuned: does prediction help once both rebuild alike?
# Run: pvvae study tests/configs/studies/tiny/pans_decoders.yaml
extends: pans.yaml
title: "Table 4's first two rows at tiny size, on pans, with fine-tuned decoders"
folder: runs/studies/tiny/pans_decoders
shares: [runs/studies/tiny/pans]   # all but decoders, samples and evaluations
note: >-
  Made when the pans were known (gFVD +10% [-11, 35] with prediction), and committed before its own runs. There the VAEs
  do predict, and it costs them 3.6 dB of PSNR and raises rFVD by 69%: gFVD less rFVD is lower with prediction. If that
  is what Latte gains, it should show where decoders are fine-tuned, whose latents stay the same. The same Lattes.
stages:
  samples: {set: {vae: $decoder}}
  rebuilt: {set: {vae: $decoder}}
claims:
  - {subject: predictive reconstruction, measure: gfvd, arm: + Predictive reconstruction, against: Baseline}
  - {subject: predictive reconstruction, measure: rfvd, arm: + Predictive reconstruction, against: Baseline}
