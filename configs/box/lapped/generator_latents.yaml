# Latents for generator.yaml: random crops, most of them with camera motion.
stage: extract_latents
run: runs/box/generator/latents
vae: box:lapped_cnn
train: data/droid_128/train
held_out: data/droid_128/held_out                      # the validation days
frames: 17
height: 64
width: 64
crops: 6
flips: true
min_scale: 0.5                                     # down to the scale of a 128-pixel clip
camera_motion: 0.7
batch: 8
