# What would twice the videos gain? One VAE, the Transformer or backbone=cnn, on five nested subsets of your videos.
# Run: pvvae study configs/studies/data_size.yaml videos=DIR size=small
# pipeline=FOLDER takes the videos and all settings from a pipeline. The default sizes need 16 training videos.
# "subsets=[8, 32, 128]" chooses other sizes, and forecast=1000 stores a forecast for that many videos.
# include=baseline adds the VAE without prediction. include=latte adds generation, and with latte_videos=all only the VAE's data changes.
# "networks=[vit, mine.yaml]" gives each network a curve, with the budgets, sweeps and seeds of backbones.yaml.
# "parameters=[20M, 40M, 80M]" varies the size of the networks instead of the videos.
title: What twice the videos would gain
folder: runs/studies/data_size
note: >-
  The rows differ only in their share of the training videos. All take the same steps, and are scored on the same held-out clips, with pixels
  in [-1, 1]. Each seed draws its own nested subsets. No decoder is fine-tuned. More videos may gain more with longer training or a larger network.
variables: {videos: data/mine, size: full, backbone: vit, pipeline: null, subsets: null, forecast: null, latte_videos: null,
  networks: null, equal: null, sweep: null, parameters: null}
pipelines: [runs/vit]
seeds: [0, 1]
stages:
  subset:
    command: "pvvae data subset {train} --videos --fraction {fraction} --seed {seed} --out {run}"
    set: {train: "{train}"}
  images:
    config: configs/cnn/image_pretrain.yaml
    set: {data.train: "{vae.data.train}"}
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: $images, data.train: $subset}
factors:
  model: {VAE: {}}               # the name of the curve
  videos:
    1/16: {subset: {fraction: 1/16}}
    1/8: {subset: {fraction: 1/8}}
    1/4: {subset: {fraction: 1/4}}
    1/2: {subset: {fraction: 1/2}}
    all: {vae: {data.train: "{train}"}}   # not a subset, so that a pipeline's runs can be reused
baseline: {videos: all}
data: vae
answer: {kind: scaling, x: videos, y: mse, by: model, summary: true, doubling: true}
measures:
  mse: {stage: vae, of: held_out, value: mse}
  psnr: {stage: vae, of: held_out, value: psnr}
  # These are optional, since earlier releases did not store them, and only balls have a position.
  prediction: {stage: vae, of: held_out, value: prediction_mse, label: "MSE of predicted frames, in [0, 1]", optional: true}
  repeated: {stage: vae, of: held_out, value: repeated_mse, label: "MSE of a repeated frame, in [0, 1]", optional: true}
  position: {stage: vae, of: held_out, value: position_error, optional: true}
  pca: {stage: vae, of: held_out, value: pca_psnr, better: higher, optional: true}
optional:
  baseline:                      # the first row of Table 4
    factors:
      model:
        Without prediction: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    baseline: {model: Without prediction}
  latte:                         # each Latte learns from the videos that its VAE saw, unless latte_videos=all
    stages:
      latents:
        config: configs/cnn/extract_latents.yaml
        set: {vae: $vae, train: "{vae.data.train}"}
      latte:
        config: configs/cnn/latte.yaml
        set: {latents: $latents}
      samples:
        config: configs/cnn/generate.yaml
        set: {latte: $latte, vae: $vae}
      generated:
        config: configs/cnn/evaluate_generation.yaml
        set: {samples: $samples, controls: true, real_features: runs/studies/features}
    measures:
      gfvd: {stage: generated, value: fvd}
    claims:
      - {subject: Going from half of the videos to all, measure: gfvd, arm: {model: VAE, videos: all}, against: {model: VAE, videos: 1/2}}
