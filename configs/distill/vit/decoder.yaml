# Distils a decoder. The paper's Transformer, causal, on Wan2.2's latents, t4 s16 c48.
# Run: pvvae train configs/distill/vit/decoder.yaml teacher=WEIGHTS
extends: [../shared.yaml, backbone.yaml]
run: runs/distill/vit/decoder
