# The lapped CNN at the paper's size and on its data, 16 x H800. The fitted start replaces image pretraining.
# Run: deepspeed --hostfile HOSTS --module stages configs/lapped/cnn/predictive.yaml
# Never trained at this size: the rate is scaled down from the CPU recipe's, and EMA and a late GAN follow other tokenizers.
extends: [../../shared/predictive.yaml, backbone.yaml, ../../discriminator/patchgan3d.yaml]
run: runs/lapped/cnn/predictive
data:
  buckets:
    - {frames: 17, height: 256, width: 256, batch: 4}
    - {frames: 17, height: 256, width: 448, batch: 2}
    - {frames: 17, height: 256, width: 144, batch: 7}
    - {frames: 17, height: 512, width: 512, batch: 1}
objective: {weight_predicted: 0.1, gan_start: 25000}
optimizer: {lr: 2e-4, betas: [0.9, 0.99], final_ratio: 0.01}
engine: {ema_decay: 0.999}
