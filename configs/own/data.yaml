# What the configs for your own videos share: the folders that `pvvae data prepare VIDEOS data/mine` makes, and 20,000 steps of 8 micro-batches.
# One GPU computes all 8, two compute 4 each, and eight one each: the result is the same, but takes less time.
# The number of steps is ours, so that one GPU needs days and not weeks. None of this has been trained on a GPU yet.
steps: 20000
data:
  train: data/mine/train
  held_out: data/mine/held_out
  slots: 8
loop: {checkpoint_minutes: 30, keep_older: 0}   # ours: what an interruption costs at most; 1,000 steps may take hours, and the disk may be small
