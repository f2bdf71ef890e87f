# The two Lattes of tools/prompted_shapes.py, which sets the folders, and text: null for the one on classes.
stage: latte
denoiser: {like: box:vit_latte, num_classes: null, depth: 4, width: 96, heads: 4}
text: {model: google/flan-t5-small, tokens: 12}
steps: 3000
batch: 16
slots: 1
times: logit_normal
sampler: {steps: 20, guidance: 2.0}
optimizer: {lr: 2e-3, schedule: cosine, final_ratio: 0.05, warmup: 100}
engine: {zero_stage: 0, precision: fp32, ema_decay: 0.995}
loop: {log_every: 100, evaluate_every: 1500, checkpoint_every: 1000}
