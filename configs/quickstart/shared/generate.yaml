# Superseded by configs/lapped/quickstart/pipeline.yaml. Samples: Euler, with guidance by classes.
stage: generate
num: 16
batch: 8
sampler: {steps: 20, method: euler, guidance: 2.0}
