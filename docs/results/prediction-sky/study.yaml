# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/prediction-sky/study.yaml --report --out report/prediction-sky
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-sky
variables: {videos: ../shared/video/sky.csv, prepare.files: ../shared/video/sky, size: mini, backbone: vit}
