# The paper's Table 7 on bouncing balls. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/table7-balls/study.yaml folder=runs/studies/table7-balls --at-once 2
# In the paper, the Transformer has a higher PSNR than the CNN, generates worse, and is 87% faster. Speed is measured apart, by pvvae bench.
extends: ../../../configs/studies/backbones.yaml
folder: docs/results/table7-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables:
  videos: "toy:balls"
  size: mini
  latent: t4s16c8
  networks: [cnn, vit, docs/results/table7-balls/causal.yaml, vit_plus]
  equal: flops
include: latte
factors:
  backbone:
    Recoded control: {images: {network: vit}, vae: {network: vit}, latte: {recoding: 0.5}}
claims:
  - {subject: The Transformer, measure: psnr, arm: vit}
  - {subject: The Transformer, measure: gfvd, arm: vit}
  - {subject: The Transformer, measure: position, arm: vit}
  - {subject: Causal attention, measure: psnr, arm: causal, against: vit}
  - {subject: Causal attention, measure: gfvd, arm: causal, against: vit}
  - {subject: Causal attention, measure: position, arm: causal, against: vit}
  - {subject: Our head, measure: psnr, arm: vit_plus, against: vit}
  - {subject: Our head, measure: gfvd, arm: vit_plus, against: vit}
  - {subject: recoding the latents, measure: gfvd, arm: Recoded control, against: vit, expected: worse}
