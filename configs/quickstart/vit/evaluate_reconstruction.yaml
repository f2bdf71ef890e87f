# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, vit of the box: reconstruction and prediction.
# Run: pvvae train configs/quickstart/vit/evaluate_reconstruction.yaml --processes 2
extends: [../shared/evaluate_reconstruction.yaml]
run: runs/quickstart/vit/evaluate_reconstruction
vae: runs/quickstart/vit/decoder_finetune
predictor: runs/quickstart/vit/predictive
