# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/fast-recipe/study.yaml --report --out report/fast-recipe
extends: ../../../configs/studies/fast_recipe.yaml
folder: docs/results/fast-recipe
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
variables: {videos: data/droid_128}
