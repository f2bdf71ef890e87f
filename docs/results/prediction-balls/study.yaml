# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/prediction-balls/study.yaml --report --out report/prediction-balls
extends: ../../../configs/studies/prediction.yaml
folder: docs/results/prediction-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: "toy:balls", size: mini}
