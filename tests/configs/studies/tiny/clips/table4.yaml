# Table 4 at tiny size on packaged real clips.
# Run: pvvae study tests/configs/studies/tiny/clips/table4.yaml
extends: [../table4.yaml, data.yaml]
title: "Table 4 at tiny size, on packaged clips"
folder: runs/studies/tiny/clips/table4
note: >-
  24 packaged clips of 17 x 32 x 32 to learn from and 11 of another video, rebuilt; a Transformer of 2.5M parameters and
  a Latte of 1.3M; no GAN. FVD of 24 samples against the 24 clips, which Latte can learn by heart.
