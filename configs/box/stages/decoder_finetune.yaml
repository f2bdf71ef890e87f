# Stage 3 of the box: the predictive Transformer's decoder alone. Unlike the paper's it still sees clips cut short, since
# the box's decoder is to predict as well: up to three of the four later groups are dropped.
# Run: pvvae train configs/box/stages/decoder_finetune.yaml run=runs/box/decoder_finetune init=runs/box/predictive data.train=data/box/train data.held_out=data/box/validation
extends: predictive.yaml
stage: decoder_finetune
steps: 2500
objective: {max_drop_ratio: 0.75, gan_start: 5000}
optimizer: {lr: 7e-4, schedule: cosine, final_ratio: 0.02, warmup: 50}
