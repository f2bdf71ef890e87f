# Samples of the tiny studies: Euler, 50 steps where the paper has 100.
stage: generate
num: 192
batch: 24
sampler: {steps: 50, method: euler, guidance: 1.0}
