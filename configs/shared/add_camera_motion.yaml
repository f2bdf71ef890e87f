# A data set of crops that pan and zoom, for videos from a fixed camera. A crop of 17 x 256 x 256 takes 3.3 MB.
# Run: pvvae train configs/shared/add_camera_motion.yaml run=data/moving train=data/mine/train held_out=data/mine/held_out
stage: add_camera_motion
