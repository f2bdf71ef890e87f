# Time to quality: the continuation recipe, for less than a tenth of latte.yaml's time.
extends: ../continuation.yaml
run: runs/quality/tube
latents: runs/box/generator/latents
steps: 700
