# The decoder alone, after predictive.yaml.
# Run: pvvae train configs/distill/pvvae/decoder_finetune.yaml
extends: predictive.yaml
stage: decoder_finetune
run: runs/distill/pvvae/decoder_finetune
init: runs/distill/pvvae/predictive
objective: {max_drop_ratio: 0.0, gan_start: 0}
