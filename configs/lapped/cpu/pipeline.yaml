# Your videos, no GPU: from a folder to generated videos, sized for under a quarter of an hour on two idle cores.
# Run: pvvae pipeline configs/lapped/cpu/pipeline.yaml videos=DIR
folder: runs/lapped/cpu
result: report/lapped_cpu/index.html
variables: {videos: null}
commands:
  - pvvae data prepare {videos} data/lapped_cpu --short-side 128
  - pvvae train configs/lapped/cpu/vae.yaml --processes 2
  - pvvae train configs/lapped/cpu/latents.yaml
  - pvvae train configs/tube/cpu.yaml
  - pvvae train configs/lapped/cpu/samples.yaml
  - pvvae report runs/lapped/cpu --out report/lapped_cpu
