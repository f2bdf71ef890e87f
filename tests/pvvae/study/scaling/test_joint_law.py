"""The joint scaling law, through its public function."""

import itertools
import math

import numpy as np
import polars
import pytest

from pvvae.errors import ConfigError
from pvvae.runs import fit_scaling_law

NAMES = {"size": "parameters", "data": "videos", "loss": "flow"}
TRUTH = {"floor": 0.6, "alpha": 0.5, "beta": 0.35}


def law(size, data):
    return 0.6 + 0.3 * (size / 1e5) ** -0.5 + 0.4 * (data / 24) ** -0.35


def study(noise=0.0, seed=0):
    """Three widths, five amounts of data and two seeds."""
    runs = list(itertools.product([1e5, 4e5, 16e5], [24, 48, 96, 192, 384])) * 2
    size, data = np.array(runs).T
    errors = noise * np.random.default_rng(seed).standard_normal(len(runs))
    return {"parameters": size, "videos": data, "flow": law(size, data) * np.exp(errors)}


@pytest.mark.parametrize(
    "form", [dict, polars.DataFrame, lambda t: {k: list(map(str, v)) for k, v in t.items()}]
)
def test_an_exact_law_is_found_and_forecasts_larger_runs(form):
    found = fit_scaling_law(form(study()), **NAMES)
    assert {name: getattr(found, name) for name in TRUTH} == pytest.approx(TRUTH, abs=1e-4)
    assert found.identified
    assert found.predict(1e7, 5000) == pytest.approx(law(1e7, 5000), rel=1e-4)
    assert found.predict([1e5, 1e6], 24) == pytest.approx(law(np.array([1e5, 1e6]), 24), rel=1e-4)


@pytest.mark.parametrize(("row", "times"), [(0, 2), (4, 1.2), (7, 2), (10, 30), (14, 4)])
def test_a_diverged_run_is_named_and_leaves_the_intervals_as_without_it(row, times):
    table = study(0.005)
    without = fit_scaling_law({k: np.delete(v, row) for k, v in table.items()}, **NAMES)
    table["flow"][row] *= times
    with pytest.warns(UserWarning, match=f"^row {row} .* is left out as diverged"):
        found = fit_scaling_law(table, **NAMES)
    assert (found.diverged, without.diverged) == ((row,), ()) and found.identified
    for name in TRUTH:
        assert found.intervals[name] == pytest.approx(without.intervals[name], abs=0.005)


def test_noisy_runs_are_not_taken_for_diverged():
    assert not any(fit_scaling_law(study(0.08, seed), **NAMES).diverged for seed in range(3))


@pytest.mark.matrix
def test_nine_of_ten_intervals_hold_the_truth():
    laws = [fit_scaling_law(study(0.005, seed), **NAMES) for seed in range(200)]
    for name, truth in TRUTH.items():
        held = np.mean([law.intervals[name][0] <= truth <= law.intervals[name][1] for law in laws])
        assert 0.85 <= held <= 0.95, name


@pytest.mark.parametrize("exponent", [0.35, 1.27, 2.5])
@pytest.mark.parametrize("size", ["parameters", None])
def test_a_single_model_size_gives_a_law_over_the_data(size, exponent):
    videos = np.array([32, 64, 128, 512, 2048])
    table = {"parameters": [1e5] * 5, "videos": videos, "flow": 0.6 + (videos / 32) ** -exponent}
    found = fit_scaling_law(table, **NAMES | {"size": size})
    assert (found.floor, found.beta, found.a) == pytest.approx((0.6, exponent, 0), abs=1e-3)
    assert found.identified and found.intervals["alpha"] == (0, math.inf)
    assert found.predict(1e5, 1e4) == pytest.approx(0.6 + (1e4 / 32) ** -exponent, rel=1e-3)
    three = fit_scaling_law({name: column[:3] for name, column in table.items()}, **NAMES)
    assert three.beta == pytest.approx(exponent, abs=0.01) and not three.identified


def logged_curves(seed, runs=5):
    """Runs of twenty validations each. Runs differ by 1.5%, and their validations by 0.3%."""
    random, run = np.random.default_rng(seed), np.repeat(np.arange(runs), 20)
    size, data = np.geomspace(1e4, 1e6, runs)[run], np.tile(np.linspace(24, 480, 20), runs)
    noise = 0.015 * random.normal(size=runs)[run] + 0.003 * random.normal(size=len(run))
    return {"run": run, "parameters": size, "videos": data, "flow": law(size, data) * np.exp(noise)}


def test_rows_that_share_a_run_count_once():
    table = logged_curves(0)
    renamed = {"name" if key == "run" else key: column for key, column in table.items()}
    shared, independent = (fit_scaling_law(one, **NAMES).intervals for one in (table, renamed))
    assert fit_scaling_law(renamed, **NAMES, run="name").intervals == shared
    assert np.ptp(shared["alpha"]) > 3 * np.ptp(independent["alpha"])
    assert not fit_scaling_law(logged_curves(0, runs=3), **NAMES).identified
    assert fit_scaling_law(logged_curves(0, runs=1), **NAMES).intervals["beta"][1] == math.inf
    with pytest.raises(ConfigError, match=r"^run: the table has no column 'job'"):
        fit_scaling_law(table, **NAMES, run="job")


@pytest.mark.matrix
def test_intervals_of_logged_curves_hold_the_truth():
    laws = [fit_scaling_law(logged_curves(seed), **NAMES) for seed in range(100)]
    held = {
        name: np.mean([law.intervals[name][0] <= truth <= law.intervals[name][1] for law in laws])
        for name, truth in TRUTH.items()
    }
    assert min(held.values()) >= 0.85, held


def test_runs_that_cannot_separate_size_from_data_identify_no_law():
    size = np.geomspace(1e5, 1e7, 8)
    noise = np.exp(0.005 * np.random.default_rng(0).standard_normal(8))
    together = {"parameters": size, "videos": size / 4e3, "flow": law(size, size / 4e3) * noise}
    assert not fit_scaling_law(together, **NAMES).identified
    flat = study()
    assert not fit_scaling_law(flat | {"flow": law(1e5, flat["videos"])}, **NAMES).identified


@pytest.mark.parametrize(
    ("table", "message"),
    [
        ([1, 2], "^table: must be a data frame"),
        ({"params": [1]}, "^size: the table has no column 'parameters'; .*'params'"),
        (study() | {"flow": [1.0, None] * 15}, "^loss: row 1 of column 'flow' is None"),
        (study() | {"flow": [math.nan] * 30}, "^loss: row 0 "),
        (study() | {"videos": [0] * 30}, "^data: row 0 "),
        (study() | {"flow": [1.0]}, "equally long"),
        (study() | {"parameters": [1, 2] * 15}, "^size: an exponent needs three"),
        (dict.fromkeys(NAMES.values(), (1, 2, 3) * 3), "needs 6 different pairs"),
    ],
)
def test_a_table_without_a_law_is_refused_in_one_line(table, message):
    with pytest.raises(ConfigError, match=message):
        fit_scaling_law(table, **NAMES)
