"""Loss terms and solvers of the denoiser. Each file here is found without being listed."""

import importlib
import pkgutil

from pvvae.denoiser.plugins.interface import Flow, LossTermConfig, Prediction, SolverConfig

__all__ = ["Flow", "LossTermConfig", "Prediction", "SolverConfig"]

for _module in pkgutil.iter_modules(__path__):
    importlib.import_module(f"{__name__}.{_module.name}")
