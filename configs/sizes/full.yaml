# size=full: the paper, on 16 H800 (section 4.1). The stages' own files hold its numbers, so nothing is set here.
kind: full
gpu: h800
slurm: {nodes: 2, gpus-per-node: 8, cpus-per-task: 40, time: 1-00:00:00}
fast_gpus: {image_pretrain: 8, latte: 4}  # ours: with 4 GPUs, micro-batches of images need 71 and 81 GiB
store: video
text: {model: google/flan-t5-xxl, tokens: 120}  # as Latte's text model
