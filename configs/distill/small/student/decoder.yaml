# Its student: the same latents, from a decoder of two blocks instead of 16.
extends: [../teacher/decoder.yaml, backbone.yaml]
run: runs/distill/small/student
teacher: runs/distill/small/teacher
steps: 500
optimizer: {lr: 2e-3}
