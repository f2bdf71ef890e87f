# Trains and measures box:vit_plus, in about four core-hours.
# Run: pvvae pipeline configs/box/plus/vit_pipeline.yaml
# It reads the two tables of DROID's previews that the card of the lapped models describes. Any other videos work too.
folder: runs/box_plus
result: runs/box_plus/report/index.html
commands:
  - pvvae data prepare data/droid.csv data/droid_frames --short-side 96 --keep-cuts --keep-copies
  - pvvae data pack data/droid_test.csv data/droid_test_frames --short-side 96
  - pvvae data scenes --out data/box/scenes --clips 400 --seed 1000 --size 96x112 --frames 17 --texel 2.5 --speed 1.2 --shards 4
  - pvvae train configs/box/plus/vit.yaml
  - pvvae train configs/box/plus/evaluate.yaml
  - pvvae train configs/box/plus/evaluate.yaml run=runs/box_plus/pans added_camera_motion=1 height=48 width=48 num=128 artefact_clips=0
  - pvvae report runs/box_plus --out runs/box_plus/report
