# box:lapped_cnn, predictive stage: the CPU recipe for longer, on real video in several shapes. See pipeline.yaml.
extends: ../../lapped/cpu/cnn.yaml
run: runs/box/lapped_cnn/predictive
steps: 5000
data:
  train: data/droid/train
  more: [{train: data/box/scenes, weight: 0.15}]   # other colours, and faster motion
  held_out: data/droid/held_out                    # the validation days
  slots: 1
  buckets:
    - {frames: 17, height: 64, width: 64, batch: 4, weight: 5}
    - {frames: 17, height: 64, width: 112, batch: 2}
    - {frames: 17, height: 96, width: 80, batch: 2}
    - {frames: 17, height: 96, width: 112, batch: 2, weight: 0.5}
held_out: {clips: 48}
loop: {evaluate_every: 1000}
