# From Wan2.2 to a PV-VAE on your videos: distillation takes the place of image pretraining.
# It expects Wan's VAE in weights/Wan2.2-TI2V-5B-Diffusers/vae.
# Run: pvvae pipeline configs/distill/pipeline.yaml
folder: runs/distill
result: runs/distill/report/index.html
commands:
  - pvvae train configs/distill/cnn/both.yaml
  - pvvae train configs/distill/pvvae/predictive.yaml
  - pvvae train configs/distill/pvvae/decoder_finetune.yaml
  - pvvae report runs/distill --out runs/distill/report
