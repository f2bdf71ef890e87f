"""Monitoring of a training run; nothing here changes a result.

Begin with ``Monitor`` in ``monitor.py``, which has the stall watchdog and the profiler.
``interval.py`` averages steps, detects loss spikes and formats the progress line. ``throughput.py``
measures speed and memory, and ``gpus.py`` lists the known GPUs. ``latent_health.py`` tracks the
latents' statistics. ``alerts.py`` reports slow data loading, slow steps and networks that stop
learning. ``phases.py`` names the parts of a step for profiles.
"""
