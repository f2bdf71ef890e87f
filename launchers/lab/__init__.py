"""Side tools that start stages or parse arguments, and so cannot be in ``pvvae.workflows.lab``."""
