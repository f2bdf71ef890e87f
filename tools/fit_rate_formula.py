"""Fit one formula of width, batch and length to the best learning rates of a study's sweeps.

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

from pvvae.study.outcomes import RateChoice, read_outcomes

type Setting = tuple[int, ...]
AXES = ("width", "batch", "steps")
CENTRE = (64, 8, 1200)


@dataclass(frozen=True, kw_only=True)
class Formula:
    """A rate that is a product of powers of ``AXES``."""

    at_centre: float
    exponents: tuple[float, ...]
    reaches: tuple[float, ...]
    """Half-widths of the exponents' 95% intervals."""
    scatter: float
    """The factor by which a best rate typically differs from the formula's."""

    def rate(self, setting: Setting) -> float:
        """The formula's rate at a width, a batch and a number of steps."""
        return self.at_centre * float(np.prod(np.divide(setting, CENTRE) ** self.exponents))


def best_rate(choice: RateChoice) -> float:
    """The top of the parabola through a sweep's best score and its neighbours, over log rates.

    Beside a run that diverged, it is the best rate that was tried.
    """
    at = choice.rates.index(choice.rate)
    scores = [score for score in choice.scores[max(at - 1, 0) : at + 2] if score is not None]
    if len(scores) < 3:
        return choice.rate
    square, linear, _ = np.polyfit(np.log(choice.rates[at - 1 : at + 2]), scores, 2)
    return math.exp(-linear / (2 * square))


def best_rates(folder: Path) -> dict[str, dict[Setting, float]]:
    """The best rate of each optimizer at each setting that has an outcome."""
    found: dict[str, dict[Setting, float]] = defaultdict(dict)
    for one in read_outcomes(folder):
        setting = tuple(map(int, one.arm["setting"].split(" x ")))
        found[one.arm["optimizer"]][setting] = best_rate(one.sweeps["vae"])
    return found


def fit(rates: Mapping[Setting, float]) -> Formula:
    """Fit by least squares on the logarithms, to at least five settings."""
    logs = np.column_stack([np.ones(len(rates)), np.log(np.divide(list(rates), CENTRE))])
    values, (squares,), *_ = np.linalg.lstsq(logs, np.log(list(rates.values())))
    freedom = len(rates) - len(values)
    deviation = math.sqrt(squares / freedom)
    errors = deviation * np.sqrt(np.diag(np.linalg.inv(logs.T @ logs)))
    return Formula(
        at_centre=math.exp(values[0]),
        exponents=tuple(values[1:].tolist()),
        reaches=tuple((stats.t.ppf(0.975, freedom) * errors[1:]).tolist()),
        scatter=math.exp(deviation),
    )


def main() -> None:
    """Print each optimizer's formula, and its rate beside the best one at each setting."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("study", type=Path, help="the folder that holds the study's outcomes")
    for name, rates in best_rates(parser.parse_args().study).items():
        formula = fit(rates)
        print(f"{name}: {formula.at_centre:.3g} at {CENTRE}, within {formula.scatter:.2f} times")
        for axis, value, reach in zip(AXES, formula.exponents, formula.reaches, strict=True):
            print(f"  exponent of {axis}: {value:.2f} [{value - reach:.2f}, {value + reach:.2f}]")
        for setting, rate in sorted(rates.items()):
            print(f"  {setting}: best {rate:.2g}, formula {formula.rate(setting):.2g}")


if __name__ == "__main__":
    main()
