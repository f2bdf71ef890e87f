"""Optimizers other than AdamW. Each file here registers one, and is found without being listed."""
