# How does the loss fall with parameters, tokens seen and distinct videos? One law for the paper's Transformer (or backbone=cnn), and one for Latte.
# Run: pvvae study configs/studies/scaling_law.yaml videos=DIR size=small hours=[100]
# It needs 243 training videos. It ends by writing forecasts; commit them, and repeat the command with withheld=true to test them.
title: "Which size, for how many steps, on how many videos?"
folder: runs/studies/scaling_law
note: >-
  Every network starts from random weights, and each width has its own learning rate. The VAE has the paper's objective without the GAN and the
  image stage, and its loss is the MSE of reconstructions, with pixels in [-1, 1]. Every Latte learns the latents of one VAE, which saw all
  training videos. Each seed draws its own nested subsets of the videos. The validation videos choose the length.
variables: {videos: data/mine, size: full, backbone: vit}
seeds: [0, 1]
stages:
  clips:                         # the same held-out crops for every run
    config: configs/shared/add_camera_motion.yaml
    set: {train: null, held_out: "{held_out}", num_held_out: 256, repeat: true, camera_motion: 0}
    common: true
  validation:
    command: "pvvae data subset {clips} --videos --fraction 1/2 --out {run}"
    set: {clips: $clips/held_out}
  subset:
    command: "pvvae data subset {train} --videos --fraction {fraction} --seed {seed} --out {run}"
    set: {train: "{train}"}
  vae:
    config: configs/vit/predictive.yaml
    set: &vae
      init: null
      discriminator: null        # its start would fall into some lengths and not others
      data.train: $subset
      data.held_out: $clips/held_out
      held_out.clips: "{clips.num_held_out}"
      validation: $validation
      optimizer.schedule: cooldown
      loop.evaluate_every: 10000000  # only before the first step and after the last
      loop.keep_last: 1
      loop.keep_older: 0
    sweep: &sweep {times: [0.5, 1, 2, 4, 8]}   # a narrower network wants a higher rate, about in proportion
  tokenizer:                     # flow losses are comparable only on the same latents
    config: configs/vit/predictive.yaml
    set: {<<: *vae, data.train: "{train}", backbone.width: "{0.5 * vae.backbone.width}", steps: "{vae.steps}"}
    common: true
  latents:
    config: configs/vit/extract_latents.yaml
    set: {vae: $tokenizer, held_out: $clips/held_out, num: null, crops: 2}
    common: true
  latte:
    config: configs/vit/latte.yaml
    set:
      latents: $latents
      subset: $subset
      denoiser.num_classes: 0
      validation_clips: "{clips.num_held_out}"
      validation: $validation
      optimizer.schedule: cooldown
      engine.ema_warmup: true
      loop.evaluate_every: 10000000
      loop.keep_last: 1
      loop.keep_older: 0
    sweep: *sweep
sizes:
  tiny:                          # about 16 core-hours; each clip of the smallest subsets is seen over a hundred times
    clips: {num_held_out: 128}
    vae: {steps: 2000, optimizer.lr: 1.25e-4}
    tokenizer: {optimizer.lr: 2.5e-4}
    latte: {steps: 1600, denoiser.width: 256}
  tiny_muon:                     # the rates above are AdamW's
    vae: {optimizer.lr: auto}
    tokenizer: {optimizer.lr: auto}
  cnn_tiny:                      # 4 channels at full resolution cannot shrink, and rounding would give narrower networks more
    vae: {backbone.encoder_channels: [16, 16, 32, 64, 64], backbone.decoder_channels: [16, 16, 32, 64, 64]}
  mini:
    clips: {camera_motion: 1.0}  # as in its training clips
  mini_balls: {clips: {camera_motion: 0}}
  mini_muon: {vae: {optimizer.lr: auto}, tokenizer: {optimizer.lr: auto}, latte: {optimizer.lr: auto}}
added:                           # a study that began with its own division of the held-out clips keeps it
  stages:
    validation: null
    vae: &divided {set: {validation: null}}
    tokenizer: *divided
    latte: *divided
laws:
  VAE: {stage: vae, widths: [1/4, 2/5, 5/8], videos: [1/243, 1/81, 1/27, 1/9, 1/3]}
  Latte: {stage: latte, widths: [1/4, 2/5, 5/8], videos: [1/48, 1/24, 1/12, 1/6, 1/3]}   # a video gives few latents, which are soon memorised
