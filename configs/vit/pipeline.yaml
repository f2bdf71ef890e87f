# Transformer backbone PV-VAE*, 1.2B. The whole method (sections 3 and 4.1). 16 x H800.
# In the paper: FVD 178.86, KVD 20.66, IS 69.80 (Table 7, UCF101); rFVD 4.03, PSNR 33.02, SSIM 0.95, LPIPS 0.022 (Table 7, Kinetics-400 at 256).
# Run: pvvae pipeline configs/vit/pipeline.yaml --slurm
# On your videos, at a size of configs/sizes: pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=mini
# Fine-tuning the decoder leaves the encoder as it is, so the latents are predictive training's: Latte
# trains on them meanwhile.
folder: runs/vit
result: runs/vit/report/index.html
sized: true
slurm: {nodes: 2, gpus-per-node: 8, cpus-per-task: 40, time: 1-00:00:00}
commands:
  - pvvae train configs/vit/image_pretrain.yaml
  - pvvae train configs/vit/predictive.yaml
  - pvvae train configs/vit/decoder_finetune.yaml
  - pvvae train configs/vit/extract_latents.yaml vae=runs/vit/predictive
  - pvvae train configs/vit/latte.yaml
  - pvvae train configs/vit/generate.yaml
  - pvvae train configs/vit/evaluate_reconstruction.yaml
  - pvvae train configs/vit/evaluate_generation.yaml
  - pvvae report runs/vit --out runs/vit/report
