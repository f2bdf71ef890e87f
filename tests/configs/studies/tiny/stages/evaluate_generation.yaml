# FVD of samples against the scenes that Latte learned: 192 of each, since I3D takes half a second a clip.
stage: evaluate_generation
num: 192
height: 32
width: 32
