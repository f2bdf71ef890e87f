# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/prediction-mini/study.yaml --report --out report/prediction
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-mini
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: data/droid, size: mini, camera_motion: 1.0}
