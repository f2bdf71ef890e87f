# Tiny Table 7, the CNN: tiny cnn, single frames; all else as its Transformer.
extends: [image_pretrain.yaml, configs/tiny/cnn/backbone.yaml]
