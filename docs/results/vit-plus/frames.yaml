# The stage of study.yaml that scores frames of eight times the training width.
# Run: pvvae train docs/results/vit-plus/frames.yaml vae=box:lapped_vit pca=box:pca large=DIR tiles=[]
stage: whole_frames
plugins: [../../../tools/whole_frames.py]
run: runs/whole_frames
vae: runs/vit_mini/decoder_finetune
pca: runs/vit_mini/predictive/baseline
large: data/droid_held_out
num: 16
frame: [144, 256]
tiles: [[32, 8], [32, 16], [48, 16], [64, 16]]
