"""Benchmarks of training.

Begin with ``step.py``, which times a VAE's step in processes of ``step_worker.py``, beside other
settings, another checkout or a plain PyTorch loop (``plain_loop.py``). ``loop.py`` measures the
training loop's overhead: it starts ``loop_steps.py``, which alternates the loop's steps with those
of ``bare_steps.py``. ``latte.py`` times the denoisers of ``denoiser_steps.py``.

``startup.py`` measures start-up time, and ``quality.py`` the time to reach a score. ``planned.py``
(``bench plan``) compares planned step times with real ones, and ``options.py`` compares the choice
of ``plan --measure`` with an exhaustive search. ``toy_data.py`` makes random clips and latents.
"""
