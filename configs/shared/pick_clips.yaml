# First stage of size=overfit, which names its videos and gives it the clips' shape.
stage: pick_clips
