# A small teacher for trying distillation on a CPU, after configs/box/lapped/pipeline.yaml.
extends: [../../../box/lapped/twin_decoder_finetune.yaml, backbone.yaml]
run: runs/distill/small/teacher
init: null
teacher: runs/box/lapped_cnn/decoder_finetune
steps: 150
