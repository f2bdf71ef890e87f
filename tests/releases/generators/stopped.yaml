# The rate is so high that validation gets worse, and the run ends at an earlier step.
extends: latte.yaml
run: runs/stopped
optimizer: {lr: 0.3}
engine: {zero_stage: 0, ema_decay: null}
loop: {evaluate_every: 1, patience: 1}
