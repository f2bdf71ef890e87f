# What the studies at paper size have in common: the whole method with the CNN backbone, 16 x H800 a stage.
# What is generated is UCF101's, what is rebuilt Kinetics-400's (section 4.1); samples and
# reconstructions are of the fine-tuned decoder.
shares: [runs/studies/table4]   # runs that would be the same are taken from there
pipelines: [runs/cnn, runs/vit]   # and from these
stages:
  images:
    config: configs/cnn/image_pretrain.yaml
  vae:
    config: configs/cnn/predictive.yaml
    set: {init: $images}
  decoder:
    config: configs/cnn/decoder_finetune.yaml
    set: {init: $vae}
  latents:
    config: configs/cnn/extract_latents.yaml
    set: {vae: $vae}
  latte:
    config: configs/cnn/latte.yaml
    set: {latents: $latents}
  samples:
    config: configs/cnn/generate.yaml
    set: {latte: $latte, vae: $decoder}
  generated:
    config: configs/cnn/evaluate_generation.yaml
    set: {samples: $samples, controls: true, real_features: runs/studies/features}
  rebuilt:
    config: configs/cnn/evaluate_reconstruction.yaml
    set: {vae: $decoder, predictor: $vae, controls: true, real_features: runs/studies/features}
data: vae
costs:
  parameters: {stage: rebuilt, value: parameters}
slurm: {nodes: 2, gpus-per-node: 8, cpus-per-task: 40, time: 2-00:00:00, at_once: 4}
with_variables:                # videos=DIR size=NAME, backbone=, text=true and keys of stages, as in the paper's pipelines
  variables: {size: full}
  note: The data or the settings are not the paper's, so its figures are not shown. Compare rows within this study.
  paper: null
  slurm: {nodes: null, gpus-per-node: null, cpus-per-task: null, time: null}   # those of the size
