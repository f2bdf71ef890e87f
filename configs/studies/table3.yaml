# Table 3: what a Latte knows of motion on latents of a VAE with prediction, and without.
# In the paper, without prediction and with it: EPE 5.9223, 5.1805; MSE of the next frame 0.0314, 0.0289; AUC 70.95%, 76.99%.
# Run: pvvae study configs/studies/table3.yaml
# data/MPI-Sintel is the data set's folder, data/tapvid_davis.pkl TAP-Vid's file. Heads for tracking are fitted on scenes: thirty
# films are to test on.
extends: base.yaml
title: "Table 3: probing"
folder: runs/studies/table3
paper:
  w/o PR: {epe: 5.9223, mse: 0.0314, auc: 0.7095}
  w/ PR: {epe: 5.1805, mse: 0.0289, auc: 0.7699}
stages:
  flow:
    command: "pvvae probe flow {latte} --train {sintel} --clips {sintel} --size 432x1024 --block 14 --seed {seed} --out {run}"
    set: {latte: $latte, sintel: data/MPI-Sintel}
  flow_256:
    command: "pvvae probe flow {latte} --train {sintel} --clips {sintel} --size 256x256 --block 14 --seed {seed} --out {run}"
    set: {latte: $latte, sintel: data/MPI-Sintel}
  next_frame:
    command: "pvvae probe next-frame {latte} --train {train} --clips {clips} --block 14 --seed {seed} --out {run}"
    set: {latte: $latte, train: data/kinetics400/train, clips: data/kinetics400/validation}
  scenes:
    command: "pvvae data scenes --out {run} --clips 1000 --seed 0 --size 256x256 --frames 17"
  tracking:
    command: "pvvae probe tracking {latte} --train {train} --clips {clips} --block 14 --seed {seed} --out {run}"
    set: {latte: $latte, train: $scenes, clips: data/tapvid_davis.pkl}
costs: null
factors:
  prediction:
    w/o PR: {vae: {objective.max_drop_ratio: 0.0, objective.weight_diff: 0.0}}
    w/ PR: {}
seeds: [0, 1, 2]
measures:
  epe: {stage: flow, value: probe_epe}
  still: {stage: flow, value: zero_epe, label: "EPE of no motion"}
  epe_256: {stage: flow_256, value: probe_epe, label: "EPE at 256 x 256"}
  still_256: {stage: flow_256, value: zero_epe, label: "EPE of no motion at 256 x 256"}
  mse: {stage: next_frame, value: probe_mse, label: "MSE, next frame"}
  repeated: {stage: next_frame, value: repeated_mse, label: "MSE, last frame repeated"}
  auc: {stage: tracking, value: probe_auc}
  staying: {stage: tracking, value: staying_auc, label: AUC of points that stay}
claims:
  - {subject: prediction, measure: epe, arm: w/ PR, against: w/o PR}
  - {subject: prediction, measure: epe_256, arm: w/ PR, against: w/o PR}
  - {subject: prediction, measure: mse, arm: w/ PR, against: w/o PR}
  - {subject: prediction, measure: auc, arm: w/ PR, against: w/o PR}
with_variables:                # flow and tracks are probed on synthetic scenes of the size's resolution, at Latte's middle block
  stages:
    scenes:
      command: "pvvae data scenes --out {run} --clips {clips} --seed 0 --size {height}x{width} --frames 17"
      set: {clips: 1000, height: "{latents.height}", width: "{latents.width}"}
    unseen:
      command: "pvvae data scenes --out {run} --clips 100 --seed 1 --size {height}x{width} --frames 17"
      set: {height: "{latents.height}", width: "{latents.width}"}
    flow:
      command: "pvvae probe flow {latte} --train {train} --clips {clips} --size {height}x{width} --steps {steps} --width {head} --seed {seed} --out {run}"
      set: &probe {sintel: null, train: $scenes, clips: $unseen, height: "{latents.height}", width: "{latents.width}", steps: 2000, head: 64}
    flow_256: null
    next_frame:
      command: "pvvae probe next-frame {latte} --train {train} --clips {clips} --size {height}x{width} --steps {steps} --width {head} --seed {seed} --out {run}"
      set: {train: "{vae.data.train}", clips: "{rebuilt.clips}", height: "{latents.height}", width: "{latents.width}", steps: 2000, head: 64}
    tracking:
      command: "pvvae probe tracking {latte} --train {train} --clips {clips} --size {height}x{width} --steps {steps} --width {head} --seed {seed} --out {run}"
      set: *probe
  sizes:
    tiny: {scenes: {clips: 256}, flow: &short {steps: 300, head: 16}, next_frame: *short, tracking: *short}
  measures: {epe_256: null, still_256: null}
  claims:
    - {subject: prediction, measure: epe, arm: w/ PR, against: w/o PR}
    - {subject: prediction, measure: mse, arm: w/ PR, against: w/o PR}
    - {subject: prediction, measure: auc, arm: w/ PR, against: w/o PR}
