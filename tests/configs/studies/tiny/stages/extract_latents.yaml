# Latents of the tiny studies' scenes.
stage: extract_latents
frames: 17
height: 32
width: 32
batch: 16
clips_per_shard: 256
