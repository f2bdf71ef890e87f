# What the distillations share: a new decoder behind the frozen encoder of Wan2.2, on your videos.
# Rate and betas are Turbo-VAED's. None of this has been trained on a GPU or with Wan's weights.
extends: [../shared/decoder_finetune.yaml, ../discriminator/patchgan3d.yaml, ../own/data.yaml]
teacher: {name: wan2.2, weights: weights/Wan2.2-TI2V-5B-Diffusers/vae}
data:
  buckets: [{frames: 17, height: 256, width: 256, batch: 1}]
objective: {gan_start: 15000, discriminator_warmup: 1000}  # ours: once the student reconstructs
optimizer: {lr: 1e-4, betas: [0.9, 0.95]}
