# Quickstart: two samples of each training video's class.
stage: generate
run: runs/lapped_quickstart/cnn/samples
latte: runs/lapped_quickstart/cnn/latte
vae: runs/lapped_quickstart/cnn/decoder_finetune
num: 6
batch: 6
sampler: {steps: 20}
