# size=overfit optimizer=adamw: the overfitting test with the optimizer that the real sizes train with.
# AdamW memorises more slowly than Muon, so the clips are smaller and there are more steps. Every number is ours.
extends: overfit.yaml
networks:
  cnn:
    image_pretrain: {optimizer: {lr: 2e-3}}
    predictive: {steps: 600, optimizer: {lr: 2e-3}, objective: {gan_start: 597}}
    decoder_finetune: {steps: 400, optimizer: {lr: 3e-3}, objective: {gan_start: 397}}
set:
  height: 32
  width: 32
  held_out: {height: 32, width: 32}
  data: {buckets: [{frames: 17, height: 32, width: 32, batch: 6}]}
  objective: {weight_lpips: 0.003}
  optimizer: {name: adamw, lr: 1.5e-3, betas: [0.9, 0.95], cooldown: 0.5}
  image_pretrain:
    steps: 120
    data: {buckets: [{frames: 1, height: 32, width: 32, batch: 6}]}
  predictive: {steps: 500, objective: {gan_start: 497}}
  decoder_finetune: {optimizer: {lr: 1.5e-3}}
  latte: {steps: 600, time_shift: 16, optimizer: {lr: 2e-3}}
  generate: {sampler: {time_shift: 16}}
