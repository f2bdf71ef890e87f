"""What a probe found, made up, for pages and tables."""

import torch

from pvvae.lab.probes.training import ProbedSource
from pvvae.metrics.results import Results, Value


def probed(label: str, **metrics: float) -> ProbedSource:
    """A source with numbers by name."""
    results = Results(
        metrics={name: Value(value=value) for name, value in metrics.items()},
        protocol={},
        counts={"clips": 3, "fitted_on": 7, "heads": 2},
        seeds={"intervals": 0},
        facts={"by_seed": [[1.25, 2.0], [1.5, None]]},
        times={},
    )
    own = [value for name, value in metrics.items() if name.startswith("probe_")]
    errors = torch.tensor([own] * 3, dtype=torch.float64)
    return ProbedSource(label=label, about="latents", results=results, errors=errors, answers=())
