"""Benchmarks, GPU checks, and the options that the analysis commands share.

``bench`` holds the benchmarks of ``pvvae bench``, and ``gpu_checks`` the checks of ``pvvae doctor
--accelerator``. ``analysis_options.py`` declares the options of ``pvvae analyze`` and ``pvvae
probe`` that choose VAEs, clips and the output folder. The three can be read separately.

They start stages or parse arguments, and so cannot be in ``pvvae.workflows.lab``, which has the
analyses themselves. The commands are declared in ``launchers.commands``.
"""
