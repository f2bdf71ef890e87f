# Stable Diffusion's image VAE, 84M, t1 s8 c4, frame by frame: reconstruction. It compresses 48-fold, as t4 s16 c64 does on long clips.
# Run: pvvae train configs/peers/sd-vae.yaml clips=data/mine/held_out
# The weights are downloaded on first use. vae.weights=FOLDER takes any other AutoencoderKL of diffusers.
extends: ../shared/evaluate_reconstruction.yaml
run: runs/peers/sd-vae/evaluate_reconstruction
vae: {name: sd-vae, weights: stabilityai/sd-vae-ft-mse}
