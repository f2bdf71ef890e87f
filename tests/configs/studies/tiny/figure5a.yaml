# Figure 5a at tiny size: does a VAE that predicts better make a better space to generate in?
# The runs are those of tiny Figure 5b, with prediction and without; they are taken from there where they are.
# Run: pvvae study tests/configs/studies/tiny/figure5a.yaml
extends: figure5b.yaml
title: "Figure 5a at tiny size: prediction and generation"
folder: runs/studies/tiny/figure5a
shares: [runs/studies/tiny/figure5b]
answer: {kind: correlation, x: predicted, y: gfvd, by: ""}
