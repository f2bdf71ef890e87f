# Did a change to a VAE take effect? PSNR lost, the motion and error of its prediction, and how linear its latents are in the control's.
# Run: pvvae train configs/shared/evaluate_effect.yaml run=runs/effect vae=runs/vae control=runs/twin clips=data/mine/held_out
stage: evaluate_effect
num: 512
