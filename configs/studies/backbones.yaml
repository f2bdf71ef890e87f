# The CNN against the Transformer on your videos: at equal training FLOPs, each at its own learning rate.
# Run: pvvae study configs/studies/backbones.yaml videos=DIR size=small
# "networks=[cnn, vit, mine.yaml]" compares exactly those networks, at equal=flops, parameters, time or steps. include=latte then adds
# generation. sweep=false skips the sweeps. A trained model in that list, such as wan2.2 or box:vit, is only scored, as a reference.
# "subsets=[8, 32, 128]" or "parameters=[20M, 40M, 80M]" gives each network a scaling law, and forecast= a forecast.
# Without networks=, the last two rows show what shared rates would have changed. include=rae adds a VAE on a frozen pretrained
# encoder, and include=vit_plus adds our Transformer with spatial windows and a head without seams.
title: "CNN or Transformer, at equal FLOPs"
folder: runs/studies/backbones
note: Every row gets the FLOPs of the first one for each stage of its VAE.   # the page adds which stages ran
variables: {videos: data/mine, size: full, networks: null, equal: null, sweep: null,
  subsets: null, parameters: null, forecast: null, latte_videos: null}
seeds: [0, 1, 2]
count_optimizer: true            # with optimizer=muon, the budgets include its matrix products
stages:
  images:
    config: configs/cnn/image_pretrain.yaml
    flops: baseline
    sweep: &sweep {times: [0.125, 0.25, 0.5, 1, 2, 4, 8]}   # wide, since the two networks' best rates may lie far apart
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: $images, engine.activation_checkpointing: none}   # recomputing would count as the CNN's FLOPs
    flops: baseline
    sweep: {<<: *sweep, prediction: true, quick_share: 0.5}   # learning to predict costs PSNR at first, so a short sweep by PSNR would choose not to learn
  rebuilt:
    config: configs/cnn/evaluate_reconstruction.yaml
    set: {vae: $vae, predictor: null, controls: true, real_features: runs/studies/features}
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae}
  latte:
    config: configs/cnn/latte.yaml
    set: {latents: $latents}
  samples:
    config: configs/cnn/generate.yaml
    set: {latte: $latte, vae: $vae}
  generated:
    config: configs/cnn/evaluate_generation.yaml
    set: {samples: $samples, controls: true, real_features: runs/studies/features}
sizes:
  tiny: {vae: {held_out.clips: 32, optimizer.lr: 2.5e-4}, rebuilt: {num: 64}, samples: {num: 64}, generated: {num: 64}}
  tiny_muon: {vae: {optimizer.lr: auto}}   # the rate above is AdamW's
factors:
  backbone:
    CNN: {}
    Transformer:
      images: {config: configs/vit/image_pretrain.yaml}
      vae: {config: configs/vit/predictive.yaml}
    CNN, other's rates:
      images: {rate_of: Transformer}
      vae: {rate_of: Transformer}
    Transformer, other's rates:
      images: {config: configs/vit/image_pretrain.yaml, rate_of: CNN}
      vae: {config: configs/vit/predictive.yaml, rate_of: CNN}
optional:
  latte: {}                      # without networks=, generation is always measured
  vit_plus:
    factors:
      backbone:
        Transformer without seams:
          images: {network: vit_plus}
          vae: {network: vit_plus}
  rae:                           # its FLOPs include running the frozen encoder, but not that encoder's pretraining
    factors:
      backbone:
        Frozen encoder:
          images: {network: rae}
          vae: {network: rae}
data: vae
costs:
  parameters: {stage: rebuilt, value: parameters}
answer: {kind: curves, y: heldout, summary: true}
measures:
  psnr: {stage: rebuilt, value: psnr}
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
  lpips: {stage: rebuilt, value: lpips}
  pca_lpips: {stage: rebuilt, value: pca_lpips, label: LPIPS of the PCA}
  ssim: {stage: rebuilt, value: ssim, optional: true}   # stored outcomes lack these two
  rfvd: {stage: rebuilt, value: rfvd, optional: true}
  gfvd: {stage: generated, value: fvd}
  heldout: {stage: vae, of: held_out, value: psnr}
  # Artefacts are optional, since small frames and evaluations of earlier releases lack some of them.
  vertical_stripes: {stage: rebuilt, value: vertical_stripes, optional: true}
  horizontal_stripes: {stage: rebuilt, value: horizontal_stripes, optional: true}
  checkerboard: {stage: rebuilt, value: checkerboard, optional: true}
  blocking: {stage: rebuilt, value: blocking, optional: true}
  flicker: {stage: rebuilt, value: flicker, optional: true}
  psnr_flicker: {stage: rebuilt, value: psnr_flicker, optional: true}
  first_frame_shift: {stage: rebuilt, value: first_frame_shift, optional: true}
  shimmer: {stage: rebuilt, value: shimmer, optional: true}
  flat_pattern: {stage: rebuilt, value: flat_pattern, optional: true}
  drift: {stage: rebuilt, value: drift, optional: true}
  tile_seam: {stage: rebuilt, value: tile_seam, optional: true}
  chunk_seam: {stage: rebuilt, value: chunk_seam, optional: true}
claims:
  - {subject: the Transformer, measure: psnr, arm: Transformer}
  - {subject: the Transformer, measure: gfvd, arm: Transformer}
  - {subject: the Transformer, measure: lpips, arm: Transformer}
