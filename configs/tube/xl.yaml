# A tube denoiser of about Latte-XL's size on the paper's latents of UCF101, 16 x H800. Never trained at this size.
# Run: deepspeed --hostfile HOSTS --module stages configs/tube/xl.yaml
extends: gpu.yaml
run: runs/cnn/tube
latents: runs/cnn/latents
denoiser: {num_classes: 101, depth: 28, width: 1280, heads: 20, memory: 2048}
steps: 100000
batch: 256
slots: 16
optimizer: {lr: 2e-4, warmup: 1000}
engine: {zero_stage: 2}
