"""The shipped benchmark, with made-up outcomes: ranking, curves and warnings."""

import re
from dataclasses import replace

import pytest

from pvvae.errors import ConfigError
from pvvae.study.analysis import analyse, control_warnings
from pvvae.study.outcomes import Outcome, arm_name
from pvvae.study.pages.page import write_study_page
from pvvae.study.spec.study import read_study
from tests.pvvae.study.made_up import QUESTION, whole_study
from tests.support.tiny import study_file

FILE = study_file("real_video.yaml")
STUDY = read_study(FILE)


def made_up(untrained=(900.0, 905.0, 910.0)):
    """Later rows are better, and no size helps."""
    found = []
    for place, arm in enumerate(STUDY.arms):
        share = re.search(r" 1/(\d+)$", arm_name(arm))
        for seed in STUDY.seeds:
            gfvd = 300.0 - (0 if share else place) + seed
            own = untrained[seed] if arm_name(arm) == "PCA" else 900.0
            outcome = Outcome(
                arm=arm,
                seed=seed,
                values={"gfvd": gfvd, "untrained": own, "early": gfvd, "frozen": 250.0},
                curves={"early": ((0.0, 900.0), (250.0, gfvd + 50), (750.0, gfvd))},
                data={"unique_samples": 6400 / (int(share[1]) if share else 1)},
            )
            found.append(outcome)
    return found


def test_the_leaderboard_begins_with_the_best_and_ends_with_what_has_not_run():
    found = [outcome for outcome in made_up() if arm_name(outcome.arm) != "PCA"]
    names = [cell.name for cell in analyse(STUDY, found).ranked]
    assert (names[0], names[-1]) == (arm_name(STUDY.arms[-1]), "PCA")


def test_a_scaling_curve_has_only_its_own_cells():
    laws = analyse(STUDY, made_up()).laws.found
    sizes = (100, 400, 1600, 6400)
    assert {name: (law.sizes, len(law.observations)) for name, law in laws.items()} == {
        "Reconstruction": (sizes, 12),
        "PV-VAE": (sizes, 12),
    }


def test_seeds_that_never_converge_are_not_dropped_from_the_speed_up():
    slow = {"early": ((0.0, 900.0), (250.0, 800.0), (750.0, 700.0))}
    found = [
        replace(outcome, curves=slow)
        if (arm_name(outcome.arm), outcome.seed) == ("PCA", 1)
        else outcome
        for outcome in made_up()
    ]
    (pca,) = (sooner for sooner in analyse(STUDY, found).sooner if sooner.arm == "PCA")
    assert pca.effect is None
    assert pca.sentence.endswith("of Reconstruction with only 2 of 3 seeds, and not with seed 1.")


def test_a_measure_that_no_arm_changes_is_called_equal(tmp_path):
    write_study_page(STUDY, made_up(), tmp_path)
    changes = (tmp_path / "study.md").read_text().partition("## Changes")[2]
    assert "| equal |" in re.search(r"^\| PV-VAE \|.*", changes, re.M)[0]


def test_axes_show_large_fvds_without_exponents(tmp_path):
    curve = {"early": ((0.0, 160_000.0), (250.0, 60_000.0), (750.0, 45_000.0))}
    write_study_page(STUDY, [replace(outcome, curves=curve) for outcome in made_up()], tmp_path)
    curves = (tmp_path / "plots/curves-early-steps.svg").read_text()
    assert ">60K<" in curves
    assert not re.search(r">[\d.]+e\+\d+<", curves)


def test_plots_have_legends_and_no_law_that_is_not_identified(tmp_path):
    page = write_study_page(STUDY, made_up(), tmp_path).read_text()
    assert "The rows are ranked by their gFVD." in page
    assert "following a power law" not in page
    assert [path.name for path in (tmp_path / "plots").glob("scaling-[!g]*.svg")] == [
        "scaling-law.svg"
    ]
    assert ">PV-VAE<" in (tmp_path / "plots/scaling-law.svg").read_text()
    curves = (tmp_path / "plots/curves-early-steps.svg").read_text()
    assert ">Transformer<" in curves
    assert "PV-VAE 1/4" not in curves


@pytest.mark.parametrize(
    ("untrained", "warned"),
    [((900.0, 905.0, 910.0), False), ((200.0, 201.0, 202.0), True), ((299.0, 400.0, 305.0), True)],
)
def test_the_page_ranks_nothing_unless_training_clearly_helps(untrained, warned, tmp_path):
    page = write_study_page(STUDY, made_up(untrained), tmp_path).read_text()
    assert ("cannot tell: the gFVD is not clearly better than at step 0 for PCA." in page) == warned
    assert ("The rows are ranked" in page) != warned


def test_a_study_without_an_untrained_denoiser_says_so():
    measures = read_study(study_file("tiny/table4.yaml"))
    assert "has no untrained denoiser" in control_warnings(analyse(measures, []))[0]
    assert control_warnings(analyse(QUESTION, whole_study())) == []


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("answer.curves.PV-VAE=[PV-VEA]", "answer: no row is called 'PV-VEA'"),
        ("answer.curves.PV-VAE=[Reconstruction 1/4]", "'Reconstruction 1/4' is listed twice"),
        ("answer.kind=table", "curves: only a benchmark has them"),
        ("measures.gfvd.untrained=raw", r"measures\.gfvd\.untrained: no measure is called 'raw'"),
    ],
)
def test_names_of_what_is_not_there_are_refused(word, message):
    with pytest.raises(ConfigError, match=message):
        read_study(FILE, [word])
