# How much data do a denoiser and a VAE need? Real video under a moving camera, sized for about 45 minutes of two CPU cores.
# Run: pvvae data prepare VIDEOS data/mine --short-side 128; pvvae study tests/configs/studies/scaling.yaml
# It needs at least 512 training videos.
title: "How much data do a denoiser and a VAE need?"
folder: runs/studies/scaling
note: >-
  Each seed draws its own nested subsets of the source videos, and each run ends at its best step on the held-out clips, which pan and zoom.
  The denoiser continues latents of box:lapped_cnn at 64 pixels, and its loss is the flow loss. The VAEs follow the lapped recipe at 32 pixels,
  and their loss is the MSE of reconstructions. Compare losses only within a curve, or between the two VAEs. These VAEs start from a linear fit
  to their training videos, so their step 0 improves with more videos too.
at_once: 2
seeds: [0, 1, 2]
stages:
  clips:
    config: configs/shared/add_camera_motion.yaml
    set: {train: data/mine/train, held_out: data/mine/held_out, height: 64, width: 64, num: 1536, num_held_out: 64}
    common: true
  latents:
    config: configs/box/lapped/latents.yaml
    set: {vae: "box:lapped_cnn", train: $clips/train, held_out: $clips/held_out}
    common: true
  subset:
    command: "pvvae data subset {train} --videos --fraction {fraction} --seed {seed} --out {run}"
    set: {train: $clips/train}
  model:
    config: configs/tube/continuation.yaml
    set: {optimizer.schedule: constant, loop.patience: 3, loop.log_every: 10}
data: model
factors:
  model:
    Denoiser:
      model: {latents: $latents, subset: $subset, steps: 4000, history_groups: [2], validation_clips: 64}
    VAE without prediction:
      model: &vae
        config: tests/configs/lapped/cpu/study.yaml
        steps: 1500
        data.train: $subset
        data.held_out: $clips/held_out
        data.buckets: [{frames: 17, height: 32, width: 32, batch: 4}]
        held_out: {clips: 24, height: 32, width: 32}
        engine.ema_decay: 0.98
        engine.ema_warmup: true
    VAE with prediction:
      model: {<<: *vae, backbone.warp: true, objective.max_drop_ratio: 1.0}
  videos:                          # small subsets overfit soon, so they are validated more often
    1/512: {subset: {fraction: 1/512}, model: {loop.evaluate_every: 20}}
    1/256: {subset: {fraction: 1/256}, model: {loop.evaluate_every: 20}}
    1/128: {subset: {fraction: 1/128}, model: {loop.evaluate_every: 20}}
    1/64: {subset: {fraction: 1/64}, model: {loop.evaluate_every: 20}}
    1/32: {subset: {fraction: 1/32}, model: {loop.evaluate_every: 40}}
    1/16: {subset: {fraction: 1/16}, model: {loop.evaluate_every: 50}}
    1/8: {subset: {fraction: 1/8}, model: {loop.evaluate_every: 50}}
    1/4: {subset: {fraction: 1/4}, model: {loop.evaluate_every: 50}}
    1/2: {subset: {fraction: 1/2}, model: {loop.evaluate_every: 100}}
    1: {subset: {fraction: 1}, model: {loop.evaluate_every: 100}}
cells:                             # a VAE takes about four times the steps to reach its best, so it gets the seven smaller sizes
  - {model: Denoiser, videos: 1/64}
  - {model: Denoiser, videos: 1/32}
  - {model: Denoiser, videos: 1/16}
  - {model: Denoiser, videos: 1/8}
  - {model: Denoiser, videos: 1/4}
  - {model: Denoiser, videos: 1/2}
  - {model: Denoiser, videos: "1"}
  - {model: VAE without prediction, videos: 1/512}
  - {model: VAE without prediction, videos: 1/256}
  - {model: VAE without prediction, videos: 1/128}
  - {model: VAE without prediction, videos: 1/64}
  - {model: VAE without prediction, videos: 1/32}
  - {model: VAE without prediction, videos: 1/16}
  - {model: VAE without prediction, videos: 1/8}
  - {model: VAE with prediction, videos: 1/512}
  - {model: VAE with prediction, videos: 1/256}
  - {model: VAE with prediction, videos: 1/128}
  - {model: VAE with prediction, videos: 1/64}
  - {model: VAE with prediction, videos: 1/32}
  - {model: VAE with prediction, videos: 1/16}
  - {model: VAE with prediction, videos: 1/8}
answer: {kind: scaling, x: videos, y: loss, by: model, summary: true}
measures:
  loss: {stage: model, of: held_out, value: flow, fallback: mse, label: held-out loss}
  psnr: {stage: model, of: held_out, value: psnr, optional: true}
  pca: {stage: model, of: held_out, value: pca_psnr, better: higher, optional: true}
  prediction: {stage: model, of: held_out, value: prediction_ratio, optional: true}
