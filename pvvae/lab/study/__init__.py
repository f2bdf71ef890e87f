"""Which measures of latents predict a study's results."""
