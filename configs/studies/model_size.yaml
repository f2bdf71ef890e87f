# Ours: three sizes of the Transformer at equal compute: parameters times steps are equal within 0.1%.
# Run: pvvae study configs/studies/model_size.yaml
extends: base.yaml
title: "Model size at fixed compute"
folder: runs/studies/model_size
count_optimizer: true            # with optimizer=muon, the budgets include its matrix products
stages:
  images: {config: configs/vit/image_pretrain.yaml}
  vae: {config: configs/vit/predictive.yaml}
  decoder: {config: configs/vit/decoder_finetune.yaml}
factors:
  size:
    0.31B:
      images: {backbone.width: 1024, backbone.heads: 8, steps: 1186833}
      vae: {backbone.width: 1024, backbone.heads: 8, steps: 197805}
      decoder: {backbone.width: 1024, backbone.heads: 8, steps: 197805}
    1.2B: {}
    2.3B:
      images: {backbone.width: 2816, backbone.heads: 22, steps: 159155}
      vae: {backbone.width: 2816, backbone.heads: 22, steps: 26526}
      decoder: {backbone.width: 2816, backbone.heads: 22, steps: 26526}
baseline: {size: 1.2B}
seeds: [0, 1, 2]
measures:
  gfvd: {stage: generated, value: fvd}
  psnr: {stage: rebuilt, value: psnr}
claims:
  - {subject: a VAE of 0.31B instead of 1.2B, measure: gfvd, arm: 0.31B, against: 1.2B}
  - {subject: a VAE of 2.3B instead of 1.2B, measure: gfvd, arm: 2.3B, against: 1.2B}
answer: {kind: pareto, x: parameters, y: gfvd}
with_variables:                # half and one and a half times the size's width, at its FLOPs, each at its own learning rate
  stages:
    images: {flops: baseline, sweep: {}}
    vae: {flops: baseline, sweep: {prediction: true}}
    decoder: {flops: baseline}
  factors:
    size:
      0.31B: null
      1.2B: null
      2.3B: null
      narrow:
        images: &narrow {backbone.width: "{0.5 * backbone.width}", backbone.heads: "{0.5 * backbone.heads}"}
        vae: *narrow
        decoder: *narrow
      usual: {}
      wide:
        images: &wide {backbone.width: "{1.5 * backbone.width}", backbone.heads: "{1.5 * backbone.heads}"}
        vae: *wide
        decoder: *wide
  baseline: {size: usual}
  claims:
    - {subject: half the width, measure: gfvd, arm: narrow}
    - {subject: one and a half times the width, measure: gfvd, arm: wide}
