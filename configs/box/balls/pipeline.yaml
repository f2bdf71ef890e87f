# Trains box:balls, the bundled VAE and generator of the bouncing balls, in under two hours of one core.
# Run: pvvae pipeline configs/box/balls/pipeline.yaml
folder: runs/box_balls
result: runs/box_balls/report/index.html
commands:
  - pvvae data shapes --out data/balls_17x32 --balls --side 32 --frames 17 --clips 32768
  - pvvae train configs/box/balls/images.yaml
  - pvvae train configs/box/balls/vae.yaml
  - pvvae train configs/box/balls/latents.yaml
  - pvvae train configs/box/balls/latte.yaml
  - pvvae report runs/box_balls --out runs/box_balls/report
