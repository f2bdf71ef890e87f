# CNN backbone, 661M. The whole method (sections 3 and 4.1). 16 x H800.
# In the paper: FVD 146.37, KVD 14.52, IS 69.72 (Table 1, UCF101); rFVD 3.45, PSNR 32.26, SSIM 0.95, LPIPS 0.020 at 256, rFVD 1.88, PSNR 35.03, SSIM 0.97, LPIPS 0.020 at 512 (Table 2, Kinetics-400).
# Run: pvvae pipeline configs/cnn/pipeline.yaml --slurm
# On your videos, at a size of configs/sizes: pvvae pipeline configs/cnn/pipeline.yaml videos=DIR size=mini
# Fine-tuning the decoder leaves the encoder as it is, so the latents are predictive training's: Latte
# trains on them meanwhile.
folder: runs/cnn
result: runs/cnn/report/index.html
sized: true
slurm: {nodes: 2, gpus-per-node: 8, cpus-per-task: 40, time: 1-00:00:00}
commands:
  - pvvae train configs/cnn/image_pretrain.yaml
  - pvvae train configs/cnn/predictive.yaml
  - pvvae train configs/cnn/decoder_finetune.yaml
  - pvvae train configs/cnn/extract_latents.yaml vae=runs/cnn/predictive
  - pvvae train configs/cnn/latte.yaml
  - pvvae train configs/cnn/generate.yaml
  - pvvae train configs/cnn/evaluate_reconstruction.yaml
  - pvvae train configs/cnn/evaluate_generation.yaml
  - pvvae report runs/cnn --out runs/cnn/report
