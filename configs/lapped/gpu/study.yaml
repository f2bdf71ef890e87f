# The VAE of the full-size studies on latents and scaling: ../gpu.yaml without prediction, on crops that already have camera motion.
extends: ../gpu.yaml
run: runs/lapped/gpu_study
backbone: {warp: false}
steps: 50000
data:
  held_out: null
  buckets: [{frames: 17, height: 256, width: 256, batch: 4}]
  min_scale: 1.0
  camera_motion: null
objective: {max_drop_ratio: 0.0, drop: batch, gan_start: 25000}
