# How well does a Latte continue held-out videos? Beside an untrained one, the reconstruction and a frozen frame.
# Run: pvvae train configs/shared/evaluate_continuation.yaml run=runs/continued latte=runs/latte vae=runs/vae clips=data/mine/held_out
stage: evaluate_continuation
num: 512
known: 2
