# Time to quality: continuation of validation clips under camera motion. The benchmark sets run, latte and sampler.
stage: evaluate_continuation
run: runs/quality/tube_continued
latte: runs/quality/tube
clips: data/droid_128/held_out
real_features: runs/box/features
num: 128
camera_motion: 1.0
fvd_side: 64
judges: []
