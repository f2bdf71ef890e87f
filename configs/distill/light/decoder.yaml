# Distils a decoder. A light Transformer for a 24 GB GPU on Wan2.2's latents, t4 s16 c48.
# Run: pvvae train configs/distill/light/decoder.yaml teacher=WEIGHTS
extends: [../shared.yaml, backbone.yaml]
run: runs/distill/light/decoder
