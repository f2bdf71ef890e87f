# The stage of study.yaml that tests a decoder on real clips and on planted jumps.
# Run: pvvae train docs/results/decoder-balls/controls.yaml vae=box:balls
stage: decoder_controls
plugins: [../../../tools/decoder_controls.py]
run: runs/decoder_controls
vae: box:balls
