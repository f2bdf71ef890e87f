# Superseded by configs/lapped/quickstart/pipeline.yaml. Quickstart, cnn of the box: reconstruction and prediction.
# Run: pvvae train configs/quickstart/cnn/evaluate_reconstruction.yaml --processes 2
extends: [../shared/evaluate_reconstruction.yaml]
run: runs/quickstart/cnn/evaluate_reconstruction
vae: runs/quickstart/cnn/decoder_finetune
predictor: runs/quickstart/cnn/predictive
