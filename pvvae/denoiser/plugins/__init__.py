"""Loss terms and solvers of the denoiser. Each file here is found without being listed."""

from pvvae.denoiser.plugins.interface import (
    FeatureTermConfig,
    Flow,
    LossTermConfig,
    Prediction,
    SolverConfig,
)

__all__ = ["FeatureTermConfig", "Flow", "LossTermConfig", "Prediction", "SolverConfig"]
