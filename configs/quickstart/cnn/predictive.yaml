# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: stage 2, predictive video.
# Run: pvvae train configs/quickstart/cnn/predictive.yaml --processes 2
extends: [../shared/predictive.yaml]
run: runs/quickstart/cnn/predictive
backbone: {like: box:cnn}
init: runs/quickstart/cnn/image_pretrain
data:
  buckets: [{frames: 17, height: 64, width: 64, batch: 2}]    # its steps take several times as long
