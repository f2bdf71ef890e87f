# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/forecast/study.yaml --report --out report/forecast
extends: ../../../configs/studies/tiny/forecast.yaml
folder: docs/results/forecast
variables: {videos: data/droid_64}
