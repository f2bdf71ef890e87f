# Your videos on the GPUs of one machine: from a folder to generated videos of 256 pixels. It has never run on a GPU.
# Run: pvvae pipeline configs/lapped/gpu/pipeline.yaml videos=DIR
folder: runs/lapped/gpu_pipeline
result: report/lapped_gpu/index.html
variables: {videos: null}
commands:                      # crops are never enlarged, so those of 256 pixels can only pan and zoom in larger frames
  - pvvae data prepare {videos} data/mine_512 --short-side 512 --no-enlarge --store video
  - pvvae train configs/lapped/gpu/vae.yaml
  - pvvae train configs/lapped/gpu/latents.yaml
  - pvvae train configs/tube/gpu.yaml
  - pvvae train configs/lapped/gpu/samples.yaml
  - pvvae report runs/lapped/gpu_pipeline --out report/lapped_gpu
