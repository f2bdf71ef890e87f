# Trains box:balls_plus, in about half an hour of one core.
# Run: pvvae pipeline configs/box/plus/pipeline.yaml
folder: runs/box_plus
result: runs/box_plus/report/index.html
commands:
  - pvvae data shapes --out data/balls_17x32 --balls --side 32 --frames 17 --clips 32768
  - pvvae train configs/box/plus/balls.yaml
  - pvvae train configs/box/plus/balls_sharper.yaml
  - pvvae report runs/box_plus --out runs/box_plus/report
