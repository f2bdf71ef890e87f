# Latents for noise.yaml, of 40 videos:
#   pvvae data subset data/droid_128/train --videos --fraction 40/757 --seed 0 --out data/droid_40
extends: ../../box/lapped/latents.yaml
run: runs/quality/latents
vae: box:lapped_cnn
train: data/droid_40
held_out: null
num: 120                                     # three of each video; with all 410 clips, the arm is a smudge
