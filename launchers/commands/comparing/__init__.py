"""The commands that score models and compare them.

``study.py`` runs an ablation through ``launchers/studies``, and ``evaluate.py`` scores a VAE or
makes the paper's tables through ``launchers/tables``. ``metrics.py`` computes FVD, PSNR and other
metrics between two folders, and ``compare.py`` prints existing results side by side. ``analyze.py``
and ``probe.py`` examine latents and frozen features with ``pvvae/lab``. In each module,
begin with ``add``, which declares the options. The metrics themselves are in ``pvvae/metrics``.
"""
