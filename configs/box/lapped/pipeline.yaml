# Trains and measures the bundled lapped models, in about two and a half hours of one core.
# Run: pvvae pipeline configs/box/lapped/pipeline.yaml
# It reads two tables of DROID's previews, which the model card describes. Any other videos work too.
folder: runs/box
result: report/box/index.html
commands:
  - pvvae data prepare data/droid.csv data/droid --short-side 96 --keep-cuts --keep-copies
  - pvvae data pack data/droid_test.csv data/droid_test --short-side 64
  - pvvae data subset data/droid/train --fraction 1/12 --seed 0 --out data/droid_fit
  - pvvae data scenes --out data/box/scenes --clips 400 --seed 1000 --size 96x112 --frames 17 --texel 2.5 --speed 1.2 --shards 4
  - pvvae train configs/box/lapped/cnn.yaml run=runs/box/lapped_cnn/start steps=1 optimizer.lr=0 data.held_out=null
  - pvvae train configs/box/lapped/cnn.yaml
  - pvvae train configs/box/lapped/decoder_finetune.yaml
  - pvvae train configs/box/lapped/vit.yaml
  - pvvae train configs/box/lapped/vit_decoder_finetune.yaml
  - pvvae train configs/box/lapped/twin.yaml
  - pvvae train configs/box/lapped/twin_decoder_finetune.yaml
  - pvvae train configs/box/lapped/latents.yaml
  - pvvae train configs/box/lapped/latte.yaml
  - pvvae train configs/box/lapped/continued.yaml
  - pvvae train configs/box/lapped/evaluate.yaml
  - pvvae train configs/box/lapped/evaluate.yaml run=runs/box/lapped_vit/evaluate vae=runs/box/lapped_vit/decoder_finetune
  - pvvae train configs/box/lapped/evaluate.yaml run=runs/box/lapped_cnn_twin/evaluate vae=runs/box/lapped_cnn_twin/decoder_finetune
  - pvvae train configs/box/lapped/evaluate.yaml run=runs/box/pca/evaluate vae=runs/box/lapped_cnn/evaluate/baseline
  - pvvae report runs/box --out report/box
