# A tube denoiser that continues a video from one or five frames. See generator_pipeline.yaml.
extends: ../../tube/continuation.yaml
run: runs/box/generator/denoiser
latents: runs/box/generator/latents
steps: 10000
