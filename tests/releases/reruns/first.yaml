folder: runs
result: runs/vae/finished.json
commands:
  - pvvae train vae.yaml optimizer.lr=0.01
