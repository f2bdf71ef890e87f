# box:generator: a tube denoiser that continues a video from one or five frames. See generator_pipeline.yaml.
extends: generator_start.yaml
run: runs/box/generator/denoiser
init: runs/box/generator/start
seed: 1
steps: 11000
optimizer: {lr: 1.5e-3}
