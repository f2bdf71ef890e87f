# The VAE of the studies on latents and scaling: reconstruction only, on crops that already have camera motion.
extends: configs/lapped/cpu/cnn.yaml
run: runs/lapped/cpu/study
backbone: {warp: false}
steps: 500
data:
  held_out: null
  slots: 1
  buckets: [{frames: 17, height: 64, width: 64, batch: 4}]
  min_scale: 1.0
  camera_motion: null
objective: {max_drop_ratio: 0.0}
