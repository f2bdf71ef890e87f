# Trains and measures box:fruit, or a generator for your own footage of one subject. See docs/small-models.md.
# Run: pvvae pipeline configs/box/fruit/pipeline.yaml videos=DIR
extends: ../../vit/pipeline.yaml
variables:
  videos: null
  size: configs/box/fruit/subject.yaml
  init: box:vit_plus
  prepare.short_side: "96"     # so that the VAE's random crops are not enlarged
