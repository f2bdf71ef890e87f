# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/prediction-mini/study.yaml --report --out report/prediction
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-mini
variables: {videos: data/droid, size: mini, camera_motion: 1.0}
