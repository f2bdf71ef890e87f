# Trains and measures box:generator, in about an hour and a half of one core.
# Run: pvvae pipeline configs/box/lapped/generator_pipeline.yaml
# It reads the two tables of DROID's previews that the model card describes. Any other videos work too.
folder: runs/box/generator
result: report/generator/index.html
commands:
  - pvvae data prepare data/droid.csv data/droid_128 --short-side 128 --keep-cuts --keep-copies
  - pvvae data pack data/droid_test.csv data/droid_test_180 --short-side 180
  - pvvae train configs/box/lapped/generator_latents.yaml
  - pvvae train configs/box/lapped/generator_start.yaml
  - pvvae train configs/box/lapped/generator.yaml
  - pvvae train configs/box/lapped/generator_continued.yaml
  - pvvae train configs/box/lapped/generator_continued.yaml run=runs/box/generator/panning pan_speed=1.6
  - pvvae train configs/box/lapped/generator_continued.yaml run=runs/box/generator/zooming camera_motion=1
  - pvvae train configs/box/lapped/generator_continued.yaml run=runs/box/generator/large pan_speed=3.2 height=128 width=128 num=48
  - pvvae report runs/box/generator --out report/generator
