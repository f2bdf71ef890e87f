# The settings of the stored outcomes in this folder.
# Run: pvvae study docs/results/fast-recipe/study.yaml --report --out report/fast-recipe
extends: ../../../configs/studies/fast_recipe.yaml
folder: docs/results/fast-recipe
variables: {videos: data/droid_128}
