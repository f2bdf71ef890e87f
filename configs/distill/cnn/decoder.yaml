# Distils a decoder. The paper's CNN on Wan2.2's latents, t4 s16 c48.
# Run: pvvae train configs/distill/cnn/decoder.yaml teacher=WEIGHTS
extends: [../shared.yaml, backbone.yaml]
run: runs/distill/cnn/decoder
