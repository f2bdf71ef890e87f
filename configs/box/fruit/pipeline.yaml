# Trains and measures box:fruit, or a generator for your own footage of one subject. See docs/small-models.md.
# Run: pvvae pipeline configs/box/fruit/pipeline.yaml videos=DIR
extends: ../../vit/pipeline.yaml
variables:
  videos: null
  size: configs/box/fruit/subject.yaml
  init: box:vit_plus
  prepare.short_side: "96"     # so that the VAE's random crops are not enlarged
# Latte first learns shapes and their motion at high noise. Its fine-tuning at lower noise then improves the surfaces.
commands:
  - pvvae train configs/vit/image_pretrain.yaml
  - pvvae train configs/vit/predictive.yaml
  - pvvae train configs/vit/decoder_finetune.yaml
  - pvvae train configs/vit/extract_latents.yaml vae=runs/vit/predictive
  - pvvae train configs/vit/latte.yaml
  - pvvae train configs/vit/latte.yaml run=runs/vit/latte_finetune init=runs/vit/latte steps=6000 time_shift=null optimizer.lr=1e-3
  - pvvae train configs/vit/generate.yaml latte=runs/vit/latte_finetune
  - pvvae train configs/vit/evaluate_reconstruction.yaml
  - pvvae train configs/vit/evaluate_generation.yaml
  - pvvae report runs/vit --out runs/vit/report
