# Distils a decoder. A Transformer on Wan2.1's latents, t4 s8 c16.
# Run: pvvae train configs/distill/wan2.1/decoder.yaml teacher=WEIGHTS
extends: [../shared.yaml, backbone.yaml]
run: runs/distill/wan2.1/decoder
teacher: {name: wan2.1, weights: weights/Wan2.1-T2V-1.3B-Diffusers/vae}
