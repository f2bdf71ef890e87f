"""``pvvae doctor --accelerator``: the checks of docs/gpus.md as programs."""
