# The test of the recipe that the pilot chose. ../recipes-sky/README.md has the rules for reading it, which were fixed before its runs.
# Run, in the checkout: pvvae study docs/results/recipes-balls/test.yaml
extends: study.yaml
title: "Does Latte learn the latents of our recipe in half the steps?"
folder: runs/studies/recipe-test-balls
note: >-
  Every seed has its own VAEs. The main measure is the number of steps that Latte needs to reach its final path error on the latents of
  the paper's objective. Both rows have the time shift that was best for those latents.
score_on: test
seeds: [1, 2, 3, 4, 5]
factors:
  latents:
    Causal with cells: null
    With a second decoder: null
    Causal attention: null
  time_shift: {"10": null}
claims:
  - {subject: Our recipe, measure: path, arm: With padded cells}
  - {subject: Our recipe, measure: speed, arm: With padded cells}
  - {subject: Our recipe, measure: psnr, arm: With padded cells}
