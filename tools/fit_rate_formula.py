"""Fit one formula of width, batch and length to the scores of a study's sweeps of learning rates.

Run: python -m tools.fit_rate_formula docs/results/rate-formula

The study has the factors ``optimizer`` and ``setting``, whose values read "WIDTH x BATCH x STEPS".
"""

import argparse
import math
from collections import defaultdict
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from scipy import stats

from pvvae.study.outcomes import read_outcomes

type Setting = tuple[int, ...]
type Scores = Mapping[float, float]
"""The PSNR at each learning rate that did not diverge."""
AXES = ("width", "batch", "steps")
CENTRE = (64, 8, 1200)


@dataclass(frozen=True, kw_only=True)
class Formula:
    """A rate that is a product of powers of ``AXES``."""

    at_centre: float
    exponents: tuple[float, ...]
    reaches: tuple[float, ...]
    """Half-widths of the exponents' 95% intervals."""
    cost_of_doubling: float
    """The PSNR that is lost at twice or half the best rate."""
    scatter: float
    """The standard deviation of the scores around their parabolas."""

    def rate(self, setting: Setting) -> float:
        """The formula's rate at a width, a batch and a number of steps."""
        return self.at_centre * float(np.prod(np.divide(setting, CENTRE) ** self.exponents))


def sweeps(folder: Path) -> dict[str, dict[Setting, Scores]]:
    """The scores of each optimizer at each setting that has an outcome."""
    found: dict[str, dict[Setting, Scores]] = defaultdict(dict)
    for one in read_outcomes(folder):
        setting, sweep = tuple(map(int, one.arm["setting"].split(" x "))), one.sweeps["vae"]
        tried = zip(sweep.rates, sweep.scores, strict=True)
        found[one.arm["optimizer"]][setting] = {r: s for r, s in tried if s is not None}
    return found


def fit(swept: Mapping[Setting, Scores]) -> Formula:
    """Fit parabolas over the log rate, of one curvature, whose tops lie at the formula's rates.

    Each setting has its own height. A single sweep is too flat to place its own top.

    Raises:
        ValueError: if the scores do not fall on both sides.
    """
    runs = [(at, *run) for at, scores in enumerate(swept.values()) for run in scores.items()]
    which, rates, scores = map(np.array, zip(*runs, strict=True))
    logs = np.column_stack([np.ones(len(swept)), np.log(np.divide(list(swept), CENTRE))])[which]
    rate = np.log(rates)[:, None]
    # h - c (rate - logs @ powers)^2 is linear in c and in c * powers, once h absorbs the rest.
    terms = np.hstack([-(rate**2), 2 * rate * logs, np.eye(len(swept))[which]])
    values, (squares,), *_ = np.linalg.lstsq(terms, scores)
    curvature, count = values[0], logs.shape[1]
    if curvature <= 0:
        raise ValueError("the scores have no top; sweep a wider range of rates")
    powers = values[1 : 1 + count] / curvature
    freedom = len(scores) - len(values)
    covariance = squares / freedom * np.linalg.inv(terms.T @ terms)[: 1 + count, : 1 + count]
    slopes = np.column_stack([-powers, np.eye(count)]) / curvature
    errors = np.sqrt(np.diag(slopes @ covariance @ slopes.T))
    return Formula(
        at_centre=math.exp(powers[0]),
        exponents=tuple(powers[1:].tolist()),
        reaches=tuple((stats.t.ppf(0.975, freedom) * errors[1:]).tolist()),
        cost_of_doubling=curvature * math.log(2) ** 2,
        scatter=math.sqrt(squares / freedom),
    )


def main() -> None:
    """Print each optimizer's formula, and its rate beside the best one at each setting."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("study", type=Path, help="the folder that holds the study's outcomes")
    for name, swept in sweeps(parser.parse_args().study).items():
        formula = fit(swept)
        print(f"{name}: {formula.at_centre:.3g} at {CENTRE}")
        print(f"  twice the rate costs {formula.cost_of_doubling:.3f} dB")
        print(f"  the scores scatter by {formula.scatter:.3f} dB")
        for axis, value, reach in zip(AXES, formula.exponents, formula.reaches, strict=True):
            print(f"  exponent of {axis}: {value:.2f} [{value - reach:.2f}, {value + reach:.2f}]")
        for setting, scores in sorted(swept.items()):
            best = max(scores, key=scores.__getitem__)
            print(f"  {setting}: best {best:.2g}, formula {formula.rate(setting):.2g}")


if __name__ == "__main__":
    main()
