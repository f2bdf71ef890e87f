# Predictive training of the CNN distilled from Wan2.2, widened from 48 to 64 latent channels.
# Run: pvvae train configs/distill/pvvae/predictive.yaml
extends: [../../shared/predictive.yaml, ../cnn/backbone.yaml, ../../discriminator/patchgan3d.yaml, ../../own/data.yaml]
run: runs/distill/pvvae/predictive
init: runs/distill/cnn/both
backbone: {latent_channels: 64}
data:
  buckets: [{frames: 17, height: 256, width: 256, batch: 1}]
