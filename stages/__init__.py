"""Stages: one file each, with a Config and a run(config). Stages never import each other."""

import pvvae  # noqa: F401 (installs the hook that serves former import paths)
