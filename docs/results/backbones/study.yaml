# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/backbones/study.yaml --report --out report/backbones
extends: ../../../configs/studies/backbones.yaml
folder: docs/results/backbones
variables: {videos: data/droid_128, size: tiny}
