# Layouts at 1/16: cnn's of then (full_resolution.yaml has today's), Wan2.2's, and cnn's spread to finer resolutions, with every width over 16, from scratch, on the quickstart's clips.
# Run: pvvae study tests/configs/studies/tiny/layout.yaml
# 2,736,805 parameters, 2,766,250 (+1.1%) and 2,737,317: of Wan's the encoder's widths are 9 where 10 would be +5.4%.
title: "Layouts at equal steps, data and parameters"
folder: runs/studies/tiny/layout
stages:
  clips: {command: "pvvae data sample-videos {run}"}
  vae:
    config: tests/configs/studies/tiny/stages/layout.yaml
    set: {data.train: $clips/train, data.held_out: $clips/held_out}
factors:
  layout:
    cnn:
      vae:
        backbone:
          name: cnn
          latent_channels: 32
          encoder_channels: [5, 10, 16, 32, 64]
          decoder_channels: [4, 8, 16, 32, 64]
          encoder_blocks: [2, 2, 2, 2, 2]
          decoder_blocks: [3, 3, 3, 3, 3]
          encoder_attentions: 2
          decoder_attentions: 1
          head_dim: 64
    wan2.2:
      vae:
        backbone:
          name: wan
          latent_channels: 32          # ours has as many
          encoder_width: 9
          decoder_width: 16
          multipliers: [1, 2, 4, 4]
          blocks: 2
          time: [false, true, true]
          shortcuts: true
          patch: 2
    spread:                            # two coarsest blocks given up for eight of the next finer ones
      vae:
        backbone:
          name: cnn
          latent_channels: 32
          encoder_channels: [5, 10, 16, 32, 64]
          decoder_channels: [4, 8, 16, 32, 64]
          encoder_blocks: [2, 2, 2, 6, 1]
          decoder_blocks: [3, 3, 3, 7, 2]
          encoder_attentions: 2
          decoder_attentions: 1
          head_dim: 64
seeds: [0, 1]
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
data: vae
claims:
  - {subject: Wan2.2's layout, measure: psnr, arm: wan2.2, against: cnn}
  - {subject: a layout with fewer parameters at the coarsest resolution, measure: psnr, arm: spread, against: cnn}
answer: {kind: curves, y: psnr, by: layout}
