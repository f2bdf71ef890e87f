# Table 6: what stands in for a dropped group.
# In the paper: gFVD 150.68, KVD 11.87, IS 68.01 with Gaussian pads; 146.37, 14.52, 69.72 with learnable ones (Table 6).
# Run: pvvae study configs/studies/table6.yaml
# stages.generated.set.c3d=FILE adds the Inception Score (pvvae weights).
extends: base.yaml
title: "Table 6: padding of latents"
folder: runs/studies/table6
paper:
  Gaussian: {gfvd: 150.68, kvd: 11.87, is: 68.01}
  Learnable: {gfvd: 146.37, kvd: 14.52, is: 69.72}
factors:
  pad:
    Gaussian: {vae: {pad: gaussian}, decoder: {pad: gaussian}}
    Learnable: {vae: {pad: learnable}, decoder: {pad: learnable}}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  kvd: {stage: generated, value: kvd}
  is: {stage: generated, value: is_c3d_ucf101, optional: true}
claims:
  - {subject: the learnable pad, measure: gfvd, arm: Learnable, against: Gaussian}
