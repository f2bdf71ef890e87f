# Superseded by configs/lapped/quickstart/pipeline.yaml. Trains the small networks that come with the project through every stage of the paper, in 10 minutes on two cores.
# Run: pvvae pipeline configs/quickstart.yaml
# The data are real videos and synthetic clips. The page shows the networks before and after.
folder: runs/quickstart
result: report/quickstart/index.html
without_box: configs/quickstart_scratch.yaml
commands:
  - pvvae data sample-videos data/quickstart
  - pvvae data scenes --out data/quickstart/scenes --clips 96 --seed 4000 --size 64x64 --frames 17 --texel 4 --speed 1.2 --shards 4
  - pvvae data shapes --out data/quickstart/shapes --clips 256 --seed 4001 --shards 4
  - pvvae data shapes --out data/quickstart/shapes_held_out --clips 16 --seed 4002 --shards 1
  - pvvae data join data/quickstart/shapes data/quickstart/train data/quickstart/train data/quickstart/train data/quickstart/train --out data/quickstart/latte
  - pvvae data join data/quickstart/train data/quickstart/train data/quickstart/train data/quickstart/train data/quickstart/scenes --out data/quickstart/mixed
  - pvvae train configs/quickstart/vit/image_pretrain.yaml --processes 2
  - pvvae train configs/quickstart/vit/predictive.yaml --processes 2
  - pvvae train configs/quickstart/vit/decoder_finetune.yaml --processes 2
  - pvvae train configs/quickstart/vit/extract_latents.yaml
  - pvvae train configs/quickstart/vit/latte.yaml --processes 2
  - pvvae train configs/quickstart/vit/generate.yaml
  - pvvae train configs/quickstart/vit/evaluate_reconstruction.yaml
  - pvvae train configs/quickstart/vit/evaluate_generation.yaml
  - pvvae train configs/quickstart/cnn/image_pretrain.yaml --processes 2
  - pvvae train configs/quickstart/cnn/predictive.yaml --processes 2
  - pvvae train configs/quickstart/cnn/decoder_finetune.yaml --processes 2
  - pvvae train configs/quickstart/cnn/extract_latents.yaml
  - pvvae train configs/quickstart/cnn/latte.yaml --processes 2
  - pvvae train configs/quickstart/cnn/generate.yaml
  - pvvae train configs/quickstart/cnn/evaluate_reconstruction.yaml
  - pvvae train configs/quickstart/cnn/evaluate_generation.yaml
  - pvvae report runs/quickstart --out report/quickstart/runs
  - pvvae demo --after runs/quickstart --out report/quickstart --no-open --overwrite   # make quickstart has the same result
