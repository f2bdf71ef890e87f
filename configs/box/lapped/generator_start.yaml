# The first half of box:generator's training. See generator_pipeline.yaml.
extends: ../../tube/continuation.yaml
run: runs/box/generator/start
latents: runs/box/generator/latents
steps: 10000
