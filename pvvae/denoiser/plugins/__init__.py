"""Loss terms and solvers of the denoiser. Each file here is found without being listed."""

from pvvae.denoiser.plugins.interface import Flow, LossTermConfig, Prediction, SolverConfig

__all__ = ["Flow", "LossTermConfig", "Prediction", "SolverConfig"]
