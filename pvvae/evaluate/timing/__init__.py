"""This package measures the speed and memory of networks, for evaluations and ``pvvae bench``.

Begin with ``speed.py``, which times VAEs (``time_in_turn``) and defines the protocol
(``SpeedConfig``). ``latte_steps.py`` provides a denoiser's training step to be timed. ``rounds.py``
interleaves the rounds of a benchmark, and reports their spread and the machine's load. Estimates
that need no run are in ``pvvae/plan``.
"""
