# Trains and measures a tube denoiser that continues DROID, in about an hour of one core.
# Run: pvvae pipeline configs/box/lapped/generator_pipeline.yaml
# It reads the two tables of DROID's previews that the model card describes. Any other videos work too.
folder: runs/box/generator
result: report/generator/index.html
commands:
  - pvvae data prepare data/droid.csv data/droid_128 --short-side 128 --keep-cuts --keep-copies
  - pvvae data pack data/droid_test.csv data/droid_test_180 --short-side 180
  - pvvae train configs/box/lapped/generator_latents.yaml
  - pvvae train configs/box/lapped/generator.yaml
  - pvvae train configs/box/lapped/generator_continued.yaml
  - pvvae train configs/box/lapped/generator_continued.yaml run=runs/box/generator/panning camera_motion=1
  - pvvae report runs/box/generator --out report/generator
