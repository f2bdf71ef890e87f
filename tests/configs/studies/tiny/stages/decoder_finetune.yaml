# Stage 3 of the tiny studies: the decoder alone, nothing dropped.
extends: predictive.yaml
stage: decoder_finetune
steps: 600
objective: {max_drop_ratio: 0.0, gan_start: 0}
loop: {log_every: 50, evaluate_every: 300, checkpoint_every: 300}
