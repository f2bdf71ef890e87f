"""Loss terms, times and solvers of the denoiser. Each file here is found without being listed.

Begin with ``interface.py``, which defines ``LossTermConfig``, ``FeatureTermConfig`` and
``SolverConfig``. ``loss_terms.py`` has the Huber loss and REPA. The Euler, Heun and midpoint
solvers are in ``pvvae.denoiser.rectified_flow``.
"""

from pvvae.denoiser.plugins.interface import (
    FeatureTermConfig,
    Flow,
    LossTermConfig,
    Prediction,
    SolverConfig,
    TimesConfig,
)

__all__ = [
    "FeatureTermConfig",
    "Flow",
    "LossTermConfig",
    "Prediction",
    "SolverConfig",
    "TimesConfig",
]
