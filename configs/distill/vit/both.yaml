# Distils both halves of Wan2.2: the encoder learns to match its latents.
# Run: pvvae train configs/distill/vit/both.yaml teacher=WEIGHTS
extends: decoder.yaml
stage: predictive
run: runs/distill/vit/both
objective: {weight_kl: 0.0}  # as LeanVAE: the teacher sets the scale of the latents
