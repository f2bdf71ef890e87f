# Quickstart: a tube denoiser, trained long enough to memorise the clips of the three videos.
extends: ../../tube/cpu.yaml
run: runs/lapped_quickstart/cnn/denoiser
latents: runs/lapped_quickstart/cnn/denoiser_latents
denoiser: {memory: 96}
steps: 900
batch: 12
