# After predictive.yaml: the decoder alone, with the GAN throughout. Never trained at this size.
# Run: deepspeed --hostfile HOSTS --module stages configs/lapped/cnn/decoder_finetune.yaml
extends: predictive.yaml
stage: decoder_finetune
run: runs/lapped/cnn/decoder_finetune
init: runs/lapped/cnn/predictive
objective: {max_drop_ratio: 0.0, weight_predicted: null, gan_start: 0}
optimizer: {lr: 5e-5}
