# The paper's Figure 5b on bouncing balls. This design was committed before its runs, and there is one attempt.
# Run, in the checkout: pvvae study docs/results/figure5b-balls/study.yaml folder=runs/studies/figure5b-balls --at-once 2
# The question is whether the gain in path error grows with the VAE's data. It is judged by the slope of the paired log ratio of the two
# objectives over the log of the clips, with an interval over seeds. A lost ball scores 8 under both objectives, which would fake such growth.
# The slope is therefore also given without the sizes at which any run's path error is 8 or more.
# The positive control is that 32 clips are worse than all of them.
extends: ../../../configs/studies/figure5b.yaml
folder: docs/results/figure5b-balls
former_defaults: true            # score_on=all, psnr_frames=all and tile=null
note: >-
  The clips are synthetic bouncing balls. Every stage of a VAE learns from the same subset, and each seed draws its own nested subsets.
  Latte always learns from the latents of all 32,768 clips. All rows take the same steps, with the recipe of size=mini.
variables: {videos: "toy:balls", size: mini, backbone: vit, subsets: [32, 128, 512, 2048, all]}
seeds: [0, 1, 2]
stages:
  subset: {command: "pvvae data subset {clips} --fraction {fraction} --videos --seed {seed} --out {run}"}
factors:
  objective:
    Prediction: {vae: {objective.max_drop_ratio: 1.0}}   # the paper's ratio
measures:
  predicted: {stage: rebuilt, value: predicted_mse}
  position: {stage: rebuilt, value: position_error}
  pca: {stage: rebuilt, value: pca_psnr, better: higher}
  frozen_position: {stage: rebuilt, value: frozen_position_error, label: position error of a frozen frame}
  # Figures 5c and 5d: the distance between adjacent latent frames, and its growth with the interval.
  ltd: {stage: rebuilt, value: latent_distance.adjacent_median}
  ltd_2: {stage: rebuilt, value: latent_distance.normalised.1, label: relative LTD at an interval of 2, better: higher}
  ltd_3: {stage: rebuilt, value: latent_distance.normalised.2, label: relative LTD at an interval of 3, better: higher}
  ltd_4: {stage: rebuilt, value: latent_distance.normalised.3, label: relative LTD at an interval of 4, better: higher}
claims:
  - {subject: Prediction, measure: gfvd, arm: {objective: Prediction}, against: {objective: Reconstruction}, over: data}
  - {subject: Prediction with all clips, measure: gfvd, arm: {objective: Prediction, data: all}, against: {objective: Reconstruction, data: all}}
  - {subject: training the VAE on only 32 clips, measure: gfvd, arm: {data: 32 videos}, against: {data: all}, expected: worse}
