# The study of prediction on flying objects, whose outcomes belong in this folder.
# Run, in the checkout: pvvae study docs/results/prediction-sky/study.yaml folder=runs/studies/prediction/footage/vit_mini
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-sky
variables: {videos: ../shared/video/sky.csv, prepare.files: ../shared/video/sky, size: mini, backbone: vit}
