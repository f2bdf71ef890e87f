# After cnn.yaml: fine-tunes only the decoder, with a perceptual loss. The latents stay the same.
# Run: pvvae train configs/lapped/cpu/decoder_finetune.yaml --processes 2
# For another run, add: init=RUN 'backbone={like: RUN}' run=NEW
extends: cnn.yaml
stage: decoder_finetune
run: runs/lapped/cpu/cnn/decoder_finetune
init: runs/lapped/cpu/cnn/predictive
steps: 500
objective: {max_drop_ratio: 0.0, gan_start: 5000, drop: batch, weight_predicted: null, weight_lpips: 0.05, lpips_net: alex, lpips_frames: 2}
optimizer: {lr: 6e-4}
