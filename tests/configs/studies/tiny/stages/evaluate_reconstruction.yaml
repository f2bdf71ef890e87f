# Reconstruction and prediction of held-out scenes.
stage: evaluate_reconstruction
num: 48
frames: 17
height: 32
width: 32
latent_clips: 48
shown: 0
