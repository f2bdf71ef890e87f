# Superseded by configs/lapped/quickstart/pipeline.yaml. Latents of the real clips, and of simple ones whose class is the way that a shape moves.
stage: extract_latents
train: data/quickstart/latte
held_out: data/quickstart/shapes_held_out
frames: 17
height: 64
width: 64
clips_per_shard: 64
