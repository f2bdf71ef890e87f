# Superseded by configs/lapped/quickstart/pipeline.yaml. FVD of the samples against the clips that Latte learned.
stage: evaluate_generation
real: data/quickstart/latte
num: 5
height: 64
width: 64
