# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/prediction-balls/study.yaml --report --out report/prediction-balls
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-balls
variables: {videos: "toy:balls", size: mini}
