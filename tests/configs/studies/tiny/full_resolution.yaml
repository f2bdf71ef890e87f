# Where cnn's encoder has its blocks: two at full resolution, as until now, or none there and a third at half; widths over 16.
# Run: pvvae study tests/configs/studies/tiny/full_resolution.yaml
# 2,736,805 parameters, 2,739,505 (+0.1%), 2,726,999 (-0.4%) and 2,729,807 (-0.3%). Data, steps and evaluation are equal.
title: "Blocks of the encoder at full resolution"
folder: runs/studies/tiny/full_resolution
at_once: 2
note: >-
  At full size two fifths of the encoder's FLOPs lie in two blocks of 80 channels at full resolution, where kernels are
  slow. Without them and with a third block at half resolution it has 0.70 of the FLOPs. From scratch on scenes, squared
  error alone, nothing dropped, at the settings of layout.yaml. The layout is kept if its held-out PSNR is no worse:
  chosen before this file's first run.
stages:
  scenes: {command: "pvvae data scenes --out {run} --clips 512 --seed 0 --size 64x64 --frames 17"}
  unseen: {command: "pvvae data scenes --out {run} --clips 32 --seed 1 --size 64x64 --frames 17"}
  vae:
    config: tests/configs/studies/tiny/stages/layout.yaml
    set: {data.train: $scenes, data.held_out: $unseen, held_out.clips: 32}
factors:
  encoder:
    two at full resolution:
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
    none there, a third at half:
      vae:
        backbone:
          name: cnn
          latent_channels: 32
          encoder_channels: [5, 10, 16, 32, 64]
          decoder_channels: [4, 8, 16, 32, 64]
          encoder_blocks: [0, 3, 2, 2, 2]
          decoder_blocks: [3, 3, 3, 3, 3]
          encoder_attentions: 2
          decoder_attentions: 1
          head_dim: 64
    one moved to the decoder, 64 wide:    # this arm and the next after seed 0 of those above
      vae:
        backbone:
          name: cnn
          latent_channels: 32
          encoder_channels: [4, 8, 16, 32, 64]
          decoder_channels: [4, 8, 16, 32, 64]
          encoder_blocks: [1, 1, 2, 2, 2]
          decoder_blocks: [4, 3, 3, 3, 3]
          encoder_attentions: 2
          decoder_attentions: 1
          head_dim: 64
    one moved to the decoder, 48 wide:
      vae:
        backbone:
          name: cnn
          latent_channels: 32
          encoder_channels: [3, 8, 16, 32, 64]
          decoder_channels: [4, 8, 16, 32, 64]
          encoder_blocks: [1, 2, 2, 2, 2]
          decoder_blocks: [4, 3, 3, 3, 3]
          encoder_attentions: 2
          decoder_attentions: 1
          head_dim: 64
seeds: [0, 1, 2]
measures:
  psnr: {stage: vae, of: held_out, value: psnr}
data: vae
claims:
  - {subject: moving blocks from full resolution to half, measure: psnr, arm: "none there, a third at half", against: two at full resolution}
  - {subject: "one block of 64 moved to the decoder", measure: psnr, arm: "one moved to the decoder, 64 wide", against: two at full resolution}
  - {subject: "one block of 48 moved to the decoder", measure: psnr, arm: "one moved to the decoder, 48 wide", against: two at full resolution}
answer: {kind: curves, y: psnr, by: encoder}
