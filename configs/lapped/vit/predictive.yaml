# The lapped Transformer at the paper's size, with the lapped CNN's recipe. Never trained at this size.
# Run: deepspeed --hostfile HOSTS --module stages configs/lapped/vit/predictive.yaml
extends: [../cnn/predictive.yaml, backbone.yaml]
run: runs/lapped/vit/predictive
