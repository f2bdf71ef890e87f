# VidTok's VAE with our strides, 199M, t4 s16 c16: reconstruction, from a folder of diffusers.
# Run: deepspeed --hostfile HOSTS --module stages configs/peers/vidtok.yaml vae.weights=FOLDER
# Its authors publish a file in another layout: docs/peers.md makes the folder from it.
extends: ../shared/evaluate_reconstruction.yaml
run: runs/peers/vidtok/evaluate_reconstruction
vae: {name: vidtok, weights: weights/VidTok-kl-causal-41616}
