# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: Latte.
# Run: pvvae train configs/quickstart/cnn/latte.yaml --processes 2
extends: [../shared/latte.yaml]
run: runs/quickstart/cnn/latte
denoiser: {like: box:cnn_latte}
init: box:cnn_latte
time_shift: 284
latents: runs/quickstart/cnn/latents
