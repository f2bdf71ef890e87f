title: One cell
folder: study
stages:
  vae: {config: vit.yaml, set: {steps: 4}}
factors:
  pad:
    gaussian: {vae: {pad: gaussian}}
seeds: [0]
measures:
  psnr: {stage: vae, of: held_out, value: psnr, label: PSNR, better: higher}
