# Tiny Table 7, the CNN: tiny cnn, the decoder alone; all else as its Transformer.
extends: [decoder_finetune.yaml, configs/tiny/cnn/backbone.yaml]
