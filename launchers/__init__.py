"""The console command, and how a stage reaches its machines."""

import pvvae  # noqa: F401 (installs the hook that serves former import paths)
