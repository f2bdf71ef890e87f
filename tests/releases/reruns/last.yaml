folder: runs
result: runs/vae/finished.json
commands:
  - pvvae train vae.yaml
