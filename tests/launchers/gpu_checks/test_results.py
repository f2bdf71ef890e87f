"""A page says what ran on a machine, and what never did."""

from launchers.gpu_checks.results import CheckResult, pages, read_results
from launchers.gpu_checks.runner import named
from tests.support.processes import ROOT

PUBLISHED = ROOT / "docs/results/accelerators"


def test_a_check_without_a_result_never_ran() -> None:
    found = CheckResult(
        state="pass",
        figure="a|b",
        bound="x",
        source="y",
        seconds=1.6,
        cpu_seconds=3.2,
        machine="1 x NVIDIA H100",
    )
    made = pages(named(["i3d", "kernels"]), {"1 x NVIDIA H100": {"kernels": found}})
    assert list(made) == ["1-x-nvidia-h100.md"]
    text = made["1-x-nvidia-h100.md"]
    assert text.startswith("# Checks on 1 x NVIDIA H100\n")
    assert "1 of 2 checks have run here" in text
    assert "| kernels | pass | a\\|b | x | y | 2 | 3 |\n" in text
    assert "| i3d | never |  | 1e-4 of the largest logit |" in text


def test_a_page_is_made_of_the_published_results() -> None:
    made = pages(named([]), read_results(PUBLISHED / "results.json"))
    assert "| kernels | pass |" in made["cpu-amd-epyc.md"]
