# Superseded by configs/lapped/quickstart/pipeline.yaml. Trains tiny networks from scratch through every stage of the paper, on real video, in 10 minutes on two cores.
# Run: pvvae pipeline configs/quickstart_scratch.yaml
# They are too small, and trained too briefly, to give good pictures. This shows that everything runs.
folder: runs/quickstart_scratch
result: report/quickstart_scratch/index.html
commands:
  - pvvae data sample-videos data/quickstart
  - pvvae train configs/tiny/cnn/image_pretrain.yaml --processes 2
  - pvvae train configs/tiny/cnn/predictive.yaml --processes 2
  - pvvae train configs/tiny/cnn/decoder_finetune.yaml --processes 2
  - pvvae train configs/tiny/cnn/extract_latents.yaml --processes 2
  - pvvae train configs/tiny/cnn/latte.yaml --processes 2
  - pvvae train configs/tiny/cnn/generate.yaml --processes 2
  - pvvae train configs/tiny/cnn/evaluate_reconstruction.yaml
  - pvvae train configs/tiny/cnn/evaluate_generation.yaml
  - pvvae train configs/tiny/vit/image_pretrain.yaml --processes 2
  - pvvae train configs/tiny/vit/predictive.yaml --processes 2
  - pvvae train configs/tiny/vit/decoder_finetune.yaml --processes 2
  - pvvae train configs/tiny/vit/extract_latents.yaml --processes 2
  - pvvae train configs/tiny/vit/latte.yaml --processes 2
  - pvvae train configs/tiny/vit/generate.yaml --processes 2
  - pvvae train configs/tiny/vit/evaluate_reconstruction.yaml
  - pvvae train configs/tiny/vit/evaluate_generation.yaml
  - pvvae report runs/quickstart_scratch --out report/quickstart_scratch
