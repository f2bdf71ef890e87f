# Tiny Table 7, the CNN: tiny cnn, video; all else as its Transformer.
extends: [predictive.yaml, configs/tiny/cnn/backbone.yaml]
