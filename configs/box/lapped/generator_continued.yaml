# The figures of generator.yaml: it continues one clip of each held-out video. See generator_pipeline.yaml.
stage: evaluate_continuation
run: runs/box/generator/fixed
latte: runs/box/generator/denoiser
clips: data/droid_test_180
real_features: runs/box/features
num: 172
fvd_side: 64
judges: []
sampler: {steps: 10, time_shift: 320, temperature: 0.3}
