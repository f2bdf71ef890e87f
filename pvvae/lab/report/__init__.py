"""Pages of ``pvvae analyze`` and ``pvvae probe``."""
