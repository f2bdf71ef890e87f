"""A study whose ``laws`` have become stages, factors and cells."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

from pvvae.study.outcomes import Arm
from pvvae.study.spec.entries import RateFormula
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import width_of

MODEL, VIDEOS, STEPS = "model", "videos", "steps"
"""The factors of a ``LawStudy``."""
TRUNK, BRANCH = "trunk", "branch"
"""The stages of a ``LawStudy``: the longest run, and the runs that branch off for each length."""
LOSS, VALIDATION, PCA, PSNR = "loss", "validation", "pca", "psnr"
"""The measures of a ``LawStudy``. All but ``VALIDATION`` use clips that no selection has seen."""
ALL_VIDEOS = "all_videos"
"""Key of an outcome's ``data``: the training videos that its subset was taken from."""
FEWEST = {"widths": 3, "videos": 5, "lengths": 3}
"""The fewest distinct values that a law needs per key. Ours: an exponent and a floor take 3."""
BEYOND = 2
"""How many times the parameters and the videos of any fitted run the withheld one should have."""


def network_key(plain: Mapping[str, Any]) -> str:
    """The section of a training stage's config that holds its network."""
    return "denoiser" if "denoiser" in plain else "backbone"


@dataclass(frozen=True, kw_only=True)
class ModelSize:
    """One width of a network."""

    width: int
    parameters: int


@dataclass(frozen=True, kw_only=True)
class LawDesign:
    """The model sizes, video fractions and training lengths to run for one scaling law."""

    name: str
    loss: str
    """What its loss is called."""
    models: Mapping[str, ModelSize]
    """The model sizes by label, smallest first; the last is withheld from the fit."""
    videos: tuple[Fraction, ...]
    """Shares of the videos, rising; the last one is withheld."""
    lengths: tuple[int, ...]
    plain: Mapping[str, Any]
    """The resolved config of its stage."""
    withheld_length: int = 1
    """How many times as long the withheld model trains."""
    rate_formula: RateFormula | None = None
    """None if each width has a learning rate of its own."""

    @property
    def part(self) -> str:
        """The key of the network in ``plain``."""
        return network_key(self.plain)

    @property
    def network(self) -> Mapping[str, Any]:
        """The network at the stage's own width."""
        return dict(self.plain[self.part])

    def parameters_near(self, width: float) -> float:
        """About how many parameters a width has: a w^2 + b w, fitted to ``models``."""
        a, b = self._growth()
        return (a * width + b) * width

    def width_near(self, parameters: float) -> float:
        """The inverse of :meth:`parameters_near`."""
        a, b = self._growth()
        return 2 * parameters / (b + math.sqrt(b * b + 4 * a * parameters))

    def _growth(self) -> list[float]:
        from scipy.optimize import nnls  # slow to import, and needed only for advice

        sizes = self.models.values()
        found = nnls([[size.width, 1] for size in sizes], [s.parameters / s.width for s in sizes])
        return list(map(float, found[0]))

    @property
    def withheld(self) -> str:
        """The label of the withheld model."""
        return list(self.models)[-1]

    def lengths_of(self, model: str) -> tuple[int, ...]:
        """The steps of a model's branches, rising."""
        times = self.withheld_length if model == self.withheld else 1
        return tuple(times * steps for steps in self.lengths)

    @property
    def widest(self) -> str:
        """The label of the widest fitted model, whose sweep the formula starts from."""
        return list(self.models)[-2]

    def rate_times(self, width: float, steps: float) -> float:
        """The formula's learning rate for a run, as a multiple of the widest fitted model's."""
        if (formula := self.rate_formula) is None:
            return 1.0
        wider, longer = width / self.models[self.widest].width, steps / self.lengths[-1]
        return math.pow(wider, formula.width) * math.pow(longer, formula.steps)

    def rate_times_of(self, model: str) -> float:
        """That multiple for a model's longest run, whose learning rate its branches keep."""
        return self.rate_times(self.models[model].width, self.lengths_of(model)[-1])

    @property
    def unswept_rate(self) -> float:
        """The widest fitted model's learning rate without a sweep, from that of the stage."""
        own = self.rate_times(width_of(self.network) or 1, self.plain["steps"])
        return float(self.plain["optimizer"]["lr"]) / own

    @property
    def arms(self) -> list[Arm]:
        """Its cells: the fitted ones, then the withheld ones."""
        *fitted, withheld = self.models
        runs = [(model, share) for model in fitted for share in self.videos[:-1]]
        return [
            {MODEL: model, VIDEOS: str(share), STEPS: str(steps)}
            for model, share in (*runs, (withheld, self.videos[-1]))
            for steps in self.lengths_of(model)
        ]

    def shortcomings(self) -> list[str]:
        """The reasons why this design could not fit or test a law, whatever the results."""
        counts = (len(self.models) - 1, len(self.videos) - 1, len(self.lengths))
        found = [
            f"laws.{self.name}.{key}: a law needs {least} different values, not {count}; add more"
            for (key, least), count in zip(FEWEST.items(), counts, strict=True)
            if count < least
        ]
        *_, largest, withheld = (size.parameters for size in self.models.values())
        ratios = {"width": withheld / largest, "videos": float(self.videos[-1] / self.videos[-2])}
        return found + [
            f"laws.{self.name}.withheld_{key}: gives {ratio:.2f} times the "
            f"{'parameters' if key == 'width' else key} of a fitted run, and a forecast should "
            f"reach {BEYOND}; raise it"
            for key, ratio in ratios.items()
            if ratio < BEYOND
        ]


@dataclass(frozen=True, kw_only=True)
class LawStudy(Study):
    """A study of joint scaling laws."""

    designs: tuple[LawDesign, ...]

    def rate_times(self, arm: Arm, stage: str) -> float:
        if stage not in (TRUNK, BRANCH):
            return 1.0
        (design,) = (design for design in self.designs if arm[MODEL] in design.models)
        return design.rate_times_of(arm[MODEL])

    def is_withheld(self, arm: Arm) -> bool:
        """Whether a cell belongs to a run that a law forecasts."""
        return any(arm[MODEL] == design.withheld for design in self.designs)
