# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: Latte.
# Run: pvvae train configs/quickstart/vit/latte.yaml --processes 2
extends: [../shared/latte.yaml]
run: runs/quickstart/vit/latte
denoiser: {like: box:vit_latte}
init: box:vit_latte
time_shift: 850
latents: runs/quickstart/vit/latents
