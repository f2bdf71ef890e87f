"""``pvvae doctor --accelerator``: the checks of docs/cluster.md as programs."""
