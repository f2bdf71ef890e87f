# Trains a CNN and a Transformer from scratch on real video, through every stage, in minutes on two cores.
# Run: make quickstart
folder: runs/lapped_quickstart
result: report/quickstart/index.html
commands:
  - pvvae data sample-videos data/lapped_quickstart --short-side 128
  - pvvae train configs/lapped/quickstart/image_pretrain.yaml
  - pvvae train configs/lapped/quickstart/predictive.yaml --processes 2
  - pvvae train configs/lapped/quickstart/decoder_finetune.yaml
  - pvvae train configs/lapped/quickstart/denoiser_latents.yaml
  - pvvae train configs/lapped/quickstart/denoiser.yaml
  - pvvae train configs/lapped/quickstart/generated.yaml
  - pvvae train configs/lapped/quickstart/evaluate_reconstruction.yaml
  - pvvae train configs/lapped/quickstart/evaluate_generation.yaml run=runs/lapped_quickstart/cnn/evaluate_generated samples=runs/lapped_quickstart/cnn/generated height=128 width=128
  - pvvae train configs/lapped/quickstart/vit_image_pretrain.yaml
  - pvvae train configs/lapped/quickstart/vit_predictive.yaml
  - pvvae train configs/lapped/quickstart/vit_decoder_finetune.yaml
  - pvvae train configs/lapped/quickstart/extract_latents.yaml run=runs/lapped_quickstart/vit/latents vae=runs/lapped_quickstart/vit/decoder_finetune
  - pvvae train configs/lapped/quickstart/latte.yaml run=runs/lapped_quickstart/vit/latte latents=runs/lapped_quickstart/vit/latents
  - pvvae train configs/lapped/quickstart/generate.yaml run=runs/lapped_quickstart/vit/samples latte=runs/lapped_quickstart/vit/latte vae=runs/lapped_quickstart/vit/decoder_finetune nearest=data/lapped_quickstart/train
  - pvvae train configs/lapped/quickstart/evaluate_reconstruction.yaml run=runs/lapped_quickstart/vit/evaluate_reconstruction vae=runs/lapped_quickstart/vit/decoder_finetune predictor=runs/lapped_quickstart/vit/predictive
  - pvvae train configs/lapped/quickstart/evaluate_generation.yaml run=runs/lapped_quickstart/vit/evaluate_generation samples=runs/lapped_quickstart/vit/samples
  - pvvae report runs/lapped_quickstart --out report/quickstart --overwrite   # replaces the page of an earlier quickstart
