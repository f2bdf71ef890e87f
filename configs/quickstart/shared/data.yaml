# Superseded by configs/lapped/quickstart/pipeline.yaml. The quickstart's clips: real ones as often as scenes, so that what the box knew of scenes is not forgotten.
data:
  train: data/quickstart/mixed
  held_out: data/quickstart/held_out
  slots: 2
