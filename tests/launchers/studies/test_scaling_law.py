"""configs/studies/scaling_law.yaml: on outcomes of a known law, and through its real stages."""

import json
import shlex
from dataclasses import asdict, replace
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest

from arch.interface import BackboneConfig
from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from launchers.recipe.sizes import LADDER, read_size
from launchers.studies.attempt import array_task
from launchers.studies.laws import missing_forecasts, with_laws, write_forecasts
from launchers.studies.request import read
from launchers.studies.variables import read_with_variables
from pvvae import config as codec
from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.plan.compute import total_flops
from pvvae.run.folder import read_config, read_metrics
from pvvae.study.answerable import shortcomings
from pvvae.study.design import store_design, stored_design
from pvvae.study.outcomes import Outcome, RateChoice
from pvvae.study.pages.joint_law import write_sizes
from pvvae.study.pages.page import write_study_page
from pvvae.study.scaling.joint_law import TrainingLaw
from pvvae.study.scaling.joint_law_analysis import (
    analyse_law,
    forecast_path,
    make_forecast,
    measured_falls,
    write_forecast,
)
from pvvae.study.scaling.joint_law_sentences import law_sentences
from pvvae.study.spec.variations import near_width, width_of
from stages import program
from tests.launchers.studies.in_process import run_in_this_process
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

FILE = CONFIGS / "studies/scaling_law.yaml"
FORMULA = "laws.VAE.rate_formula={width: -0.7, steps: -0.3}"
ALL, PER_STEP = 827, 320
UNITS = (2.8e6, 2000 * PER_STEP, 275)
TRUTH = TrainingLaw((0.012, 0.008, 0.012, 0.002, 0.5, 0.45, 0.55, 0.3, 0.1), UNITS)


def hours_of(parameters, tokens):
    return tokens * (0.15 + 6e-8 * parameters) / PER_STEP / 3600


def ask(*words):
    return read(FILE, ["videos=absent", "size=tiny", *words], seeds=None, only=None)


@pytest.fixture(scope="module")
def shipped():
    return ask()


@pytest.fixture
def study(shipped, tmp_path):
    """The law of the VAE alone."""
    return replace(shipped.study, folder=str(tmp_path), designs=shipped.study.designs[:1])


@pytest.fixture(scope="module")
def with_formula():
    return ask(FORMULA)


def simulated(study, truth=TRUTH, *, noise=0.003, withheld=None):
    """The outcomes of all fitted cells, and of the withheld ones at ``withheld`` times the law."""
    random, design, found = np.random.default_rng(0), study.designs[0], []
    for seed, arm in ((seed, arm) for seed in study.seeds for arm in design.arms):
        times = withheld if study.is_withheld(arm) else 1.0
        parameters, steps = design.models[arm["model"]].parameters, int(arm["steps"])
        videos, tokens = int(Fraction(arm["videos"]) * ALL), steps * PER_STEP
        losses = truth.loss(parameters, tokens, videos) * np.exp(noise * random.normal(size=2))
        if times is not None:
            loss, validation = (times * losses).tolist()
            found.append(
                Outcome(
                    arm=arm,
                    seed=seed,
                    values={"loss": loss, "validation": validation, "pca": 0.02},
                    data={"videos": videos, "steps": steps, "tokens": tokens, "all_videos": ALL},
                    curves={"loss": ((0.0, 0.4), (steps, loss))},
                    hours={"loss": ((0.0, 0.4), (hours_of(parameters, tokens), loss))},
                    runs={"branch": f"{arm}-{seed}"},
                    machine="1 x NVIDIA H800",
                )
            )
    return found


def analysed(study, outcomes):
    law = analyse_law(study, study.designs[0], outcomes)
    return law, " ".join(law_sentences(law))


def after_its_test(study, truth=TRUTH, *, withheld=1.0):
    """All outcomes, once the forecast has been stored."""
    design, law = study.designs[0], analysed(study, simulated(study, truth))[0]
    forecast = make_forecast(design, law.runs, law.fitted, identified=True)
    write_forecast(forecast_path(Path(study.folder), design), forecast)
    outcomes = simulated(study, truth, withheld=withheld)
    return simulated(study, truth) + [one for one in outcomes if study.is_withheld(one.arm)]


def test_the_shipped_design_can_test_a_forecast(shipped):
    assert shortcomings(shipped.study, shipped.seeds) == []
    assert [[size.width for size in d.models.values()] for d in shipped.study.designs] == [
        [64, 96, 160, 256]
    ] * 2
    assert len(shipped.expansion.cells) == 2 * 3 * 5 * 4 * 2
    assert len(shipped.whole.cells) == len(shipped.expansion.cells) + 2 * 4 * 2
    fitted = shipped.expansion.tasks.values()
    assert all(task.plain.get("backbone", {}).get("width") != 256 for task in fitted)
    for cell in shipped.whole.cells:
        trunk, branch = cell.runs["trunk"], cell.runs["branch"]
        assert branch.sweep == trunk.sweep is not None
        assert branch.plain.get("init") is None and branch.sets["branch"] == str(trunk.folder)
    assert len({cell.runs["trunk"].sweep for cell in shipped.whole.cells}) == 8


def test_the_advice_is_that_of_the_true_law(study):
    law, words = analysed(replace(study, hours=(2.0,)), after_its_test(study))
    assert law.identified and "not identify" not in words
    sizes, tokens = np.geomspace(1e5, 1e9, 500)[:, None], np.geomspace(1e4, 1e9, 500)

    def best(videos):
        losses = np.where(hours_of(sizes, tokens) <= 2, TRUTH.loss(sizes, tokens, videos), np.inf)
        row, column = np.unravel_index(losses.argmin(), losses.shape)
        return sizes[row, 0], tokens[column] / PER_STEP, losses.min()

    (advice,) = law.advice
    parameters, steps, loss = best(ALL)
    truths = (parameters, steps, loss, 1 - best(2 * ALL)[2] / loss)
    estimates = (advice.parameters, advice.steps, advice.loss, advice.gain)
    for truth, estimate in zip(truths, estimates, strict=True):
        assert estimate.value == pytest.approx(truth, rel=0.15)
    assert advice.beyond["videos"] == ALL / 275
    assert "With these 827 videos and 2 GPU-hours, train " in words
    assert "3 times the most videos; the gain extrapolates to 6 times the most videos" in words


def test_a_budget_that_would_overfit_is_not_spent(study):
    overfits = replace(TRUTH, values=(0.012, 0.008, 0.012, 0.006, 0.5, 0.45, 0.3, 0.5, 0.5))
    law, words = analysed(replace(study, hours=(1000.0,)), after_its_test(study, overfits))
    assert law.advice[0].used < 10 and "more steps would overfit." in words


@pytest.mark.parametrize("state", ["untested", "missed", "one seed", "no forecast", "other runs"])
def test_a_law_that_has_not_passed_its_test_advises_within_its_runs(study, state, tmp_path):
    outcomes = after_its_test(study, withheld=1.03 if state == "missed" else 1.0)
    if state in ("untested", "one seed"):
        kept = [0] * (state == "one seed")
        outcomes = [one for one in outcomes if not study.is_withheld(one.arm) or one.seed in kept]
    if state == "no forecast":
        (tmp_path / "forecast-vae.json").unlink()
    if state == "other runs":
        outcomes = (
            simulated(study, replace(TRUTH, values=(0.014, *TRUTH.values[1:]))) + outcomes[-8:]
        )
    law, words = analysed(replace(study, hours=(0.001, 0.014, 0.05, 100.0)), outcomes)
    assert law.too_small == [0.001] and "no advice for 0.001 GPU-hours" in words
    assert "has not passed its test" in words and "Twice the videos" not in words
    sizes = [run.size.parameters for run in law.runs]
    for advice in law.advice:
        assert min(sizes) <= advice.parameters.low <= advice.parameters.high <= max(sizes)
        assert 250 <= advice.steps.low <= advice.steps.high <= 2000 and advice.videos == 275
        assert 64 <= advice.width <= 160 and 250 <= advice.built_steps <= 2000
    write_sizes(study, [law], tmp_path)
    (file,) = tmp_path.glob("size_100h_*.yaml")
    size = codec.read_yaml(file)["networks"]["vit"]
    assert (size["backbone"]["width"], size["predictive"]["steps"]) == (160, 2000)


@pytest.mark.parametrize(("scale", "axis"), [(1, "parameters"), (3, "videos")])
def test_a_loss_that_ignores_one_quantity_gets_no_advice(study, scale, axis):
    values = [0.0 if i == scale else value for i, value in enumerate(TRUTH.values)]
    values[-1] = 0.0
    law, words = analysed(study, simulated(study, replace(TRUTH, values=tuple(values))))
    assert law.flat == [axis] and not (law.identified or law.advice)
    assert words.startswith("The runs do not identify the law, so it gives no advice")


@pytest.mark.parametrize("words", [["backbone=vit"], ["backbone=cnn", "optimizer=muon"]])
def test_the_advice_is_a_size_that_the_pipeline_runs(words, tmp_path):
    study, laws = replace(ask(*words).study, hours=(2.0,), folder=str(tmp_path)), []
    for design in study.designs:
        one, largest = replace(study, designs=(design,)), list(design.models.values())[-2]
        outcomes = after_its_test(one, replace(TRUTH, largest=(largest.parameters, *UNITS[1:])))
        for i, outcome in enumerate(outcomes):
            rate = 0.02 / design.models[outcome.arm["model"]].width ** 0.5
            choice = RateChoice(rate=rate, measure="psnr", steps=9, rates=(rate,), scores=(1.0,))
            outcomes[i] = replace(outcome, sweeps={"trunk": choice})
        laws.append(analysed(one, outcomes)[0])
    (command,) = write_sizes(study, laws, tmp_path / "a folder")
    _, _, file, *overrides = shlex.split(command)
    commands = read_pipeline(CONFIGS.parent / file, overrides).commands
    configs = {c.config.stem: c.load() for c in commands if isinstance(c, StageCommand)}
    assert configs["image_pretrain"].backbone == configs["predictive"].backbone
    for law, stage in zip(laws, ("predictive", "latte"), strict=True):
        (advice,), config = law.advice, configs[stage]
        assert width_of(codec.encode(config)[law.design.part]) == advice.width
        assert config.optimizer.lr == pytest.approx(0.02 / advice.width**0.5, rel=0.05)
        assert config.optimizer.name == law.design.plain["optimizer"]["name"]
        parameters = law.design.parameters_near(advice.width)
        assert hours_of(parameters, config.steps * PER_STEP) == pytest.approx(2, rel=0.01)


@pytest.mark.parametrize("size", LADDER)
@pytest.mark.parametrize("name", ["cnn", "vit"])
def test_both_networks_can_be_built_near_any_width(name, size):
    plain = codec.read_yaml(CONFIGS / name / "backbone.yaml")
    plain = codec.apply_values(plain, read_size(size).keys(name))
    network = {"name": name} | codec.encode(codec.decode(BackboneConfig, plain["backbone"]))
    for times in np.geomspace(0.2, 10, 25):
        scaled = network | near_width(network, times * width_of(network))
        codec.decode(BackboneConfig, scaled)
        assert width_of(scaled) == pytest.approx(times * width_of(network), rel=0.25)
        assert (scaled.get("head_dim") or scaled["width"] / scaled["heads"]) in range(8, 257, 8)


@pytest.mark.parametrize("size", LADDER)
def test_a_wider_cnn_has_no_fewer_channels_at_any_level(size):
    study, _, _ = read_with_variables(FILE, ["videos=absent", f"size={size}", "backbone=cnn"])
    design = with_laws(study).designs[0]
    networks = [
        design.network | near_width(design.network, m.width) for m in design.models.values()
    ]
    channels = [[*one["encoder_channels"], *one["decoder_channels"]] for one in networks]
    assert len(channels) == 4 and (np.diff(channels, axis=0) >= 0).all()


def test_an_unidentified_law_names_the_runs_that_identify_it(shipped, study):
    law, words = analysed(study, simulated(study, noise=0.03))
    assert law.loose and not (law.flat or law.advice) and "runs should identify it" in words
    added = shlex.split(words.partition(": add ")[2].partition(" to the command")[0])
    more = ask(*added)
    assert more.expansion.tasks.keys() > shipped.expansion.tasks.keys()
    larger = replace(more.study, designs=more.study.designs[:1])
    after = analysed(larger, simulated(larger, noise=0.03))[0]
    assert after.identified and len(after.runs) == len(law.runs) + law.next_runs.runs


def test_a_law_of_the_wrong_form_is_told_from_the_right_one(study):
    law, words = analysed(study, outcomes := simulated(study))
    assert "shows no misfit" in words
    for axis, falls in measured_falls(law.runs).items():
        assert falls == pytest.approx([law.falls[axis].value] * 2, abs=0.01)
    for one in outcomes:
        if one.arm["model"] == "VAE 160" and one.arm["steps"] == "500":
            one.values["loss"] *= 0.9
    assert "its form is wrong" in analysed(study, outcomes)[1]


def test_a_diverged_run_is_named_and_left_out(study):
    clean = analysed(study, outcomes := simulated(study))[0]
    for one in outcomes[-4:]:
        one.values["loss"] = 0.4
    law, words = analysed(study, outcomes)
    assert "VAE 160 on 275 videos, seed 1, is left out at 250, 500, 1,000 and 2,000 steps" in words
    assert vars(law.values["alpha"]) == pytest.approx(vars(clean.values["alpha"]), abs=0.03)
    assert law.identified and len(measured_falls(law.sound)["videos"]) == 1


def test_one_seed_and_an_unfinished_study_say_so(study):
    outcomes = simulated(study)
    words = analysed(study, [one for one in outcomes if one.seed == 0])[1]
    assert "one seed gives no intervals" in words and "15 of 30 runs are in the fit" in words
    assert analysed(study, outcomes[:6])[1].startswith("There is no law yet: 1 of 30 runs")


@pytest.mark.parametrize(("design", "named"), [("with_formula", "VAE 160"), ("shipped", "VAE 64")])
def test_a_rate_at_the_edge_is_named_once_with_a_key_of_the_users_file(
    design, named, request, tmp_path
):
    study = request.getfixturevalue(design).study
    study = replace(study, folder=str(tmp_path), designs=study.designs[:1])
    grid = {"measure": "psnr", "steps": 9, "rates": (1e-3, 2e-3, 4e-3), "scores": (1.0, 2.0, 3.0)}
    outcomes = []
    for one in simulated(study):
        is_at_edge = design == "with_formula" or one.arm["model"] == named
        choice = RateChoice(rate=4e-3 if is_at_edge else 2e-3, **grid)
        outcomes.append(replace(one, sweeps={"trunk": choice, "branch": choice}))
    write_study_page(study, outcomes, tmp_path)
    page = (tmp_path / "study.md").read_text()
    (warning,) = (line for line in page.splitlines() if line.startswith("- The best learning rate"))
    assert f"of {named}, 0.004, is the highest" in warning and warning.endswith("vae.optimizer.lr.")


def test_without_the_formula_each_width_is_swept_at_its_full_length(shipped):
    trunks = [cell.runs["trunk"] for cell in shipped.whole.cells]
    assert all(trunk.sweep.steps == trunk.plain["steps"] for trunk in trunks)
    assert len({trunk.sweep for trunk in trunks}) == 8
    assert {trunk.rate_times for trunk in trunks} == {1}


def by_formula(width, steps):
    return width**-0.7 * steps**-0.3


def test_one_sweep_and_the_formula_give_every_run_its_rate(tmp_path):
    words = (f"folder={tmp_path}", "laws.Latte=null", FORMULA)
    asked = ask(*words, "laws.VAE.withheld_length=5")
    (sweep,) = {cell.runs["trunk"].sweep for cell in asked.whole.cells}
    swept = asked.whole.tasks[sweep.addresses[0]].plain
    assert (swept["backbone"]["width"], swept["steps"]) == (160, 2000)
    choice = RateChoice(rate=3e-3, measure="psnr", steps=2000, rates=(3e-3,), scores=(1.0,))
    write_json(Path(sweep.file), asdict(choice) | formats.stamp())
    asked = ask(*words, "laws.VAE.withheld_length=5")
    asked = replace(asked, expansion=asked.whole)
    for cell in (cell for cell in asked.whole.cells if cell.seed == 0):
        trunk = cell.runs["trunk"].plain
        times = by_formula(trunk["backbone"]["width"] / 160, trunk["steps"] / 2000)
        for task in (cell.runs["trunk"], cell.runs["branch"]):
            assert asked.command(task).sets["optimizer.lr"] == pytest.approx(3e-3 * times, rel=5e-3)
    on_slurm = codec.read_yaml(array_task(asked, task).write_config())
    assert on_slurm["optimizer"]["lr"] == pytest.approx(3e-3 * times, rel=5e-3) and times < 1

    write_forecasts(asked.study, asked.whole.cells, simulated(asked.study))
    assert (tmp_path / "forecast-vae.json").is_file()
    outcomes = [replace(one, sweeps={"trunk": choice}) for one in after_its_test(asked.study)]
    (advice,) = analysed(replace(asked.study, hours=(2.0,)), outcomes)[0].advice
    advised = by_formula(advice.width / 160, advice.built_steps / 2000)
    assert advice.rate == pytest.approx(3e-3 * advised, rel=5e-3)
    page = write_study_page(asked.study, outcomes, tmp_path).read_text()
    assert f">{on_slurm['optimizer']['lr']:g}<" in page and "is proportional to width^" in page


def test_the_formula_leaves_the_sweep_of_an_earlier_stage_alone():
    asked = ask(FORMULA.replace("VAE", "Latte"), "stages.tokenizer.sweep={times: [1, 2]}")
    (tokenizer,) = (task for task in asked.whole.tasks.values() if task.stage == "tokenizer")
    assert tokenizer.sweep is not None and tokenizer.rate_times == 1


def test_without_a_sweep_the_formula_starts_from_the_rate_of_the_stage():
    asked = ask("laws.Latte=null", "stages.vae.sweep=null", "vae.optimizer.lr=1e-3", FORMULA)
    for cell in asked.whole.cells:
        rate = 1e-3 * by_formula(cell.runs["trunk"].plain["backbone"]["width"] / 256, 1)
        rates = [cell.runs[stage].plain["optimizer"]["lr"] for stage in ("trunk", "branch")]
        assert rates == pytest.approx([rate] * 2, rel=5e-3)


@pytest.mark.parametrize(("rate", "is_judged"), [(2e-3, True), (5e-4, False)])
def test_a_forecast_gets_no_verdict_beside_a_mistuned_run(shipped, study, rate, is_judged):
    write_forecasts(study, shipped.whole.cells, simulated(study))
    grid = {"measure": "psnr", "steps": 9, "rates": (1e-4, 1.0), "scores": (1.0, 2.0)}
    outcomes = []
    for one in simulated(study, withheld=1.0):
        choice = RateChoice(rate=rate if study.is_withheld(one.arm) else 8e-3, **grid)
        outcomes.append(replace(one, sweeps={"trunk": choice}))
    words = analysed(study, outcomes)[1]
    assert ("meets the aim" in words) == is_judged
    assert ("The test of the forecast is inconclusive" in words) != is_judged


def test_validation_clips_choose_the_length(study):
    outcomes = simulated(study)
    outcomes[1] = replace(outcomes[1], values={"validation": 1e-3, "loss": 0.3})
    run = analysed(study, outcomes)[0].runs[0]
    assert run.chosen is outcomes[1] and run.fitted == tuple(outcomes[:3])


def test_the_forecast_is_written_before_the_withheld_run_and_then_stays(shipped, study, tmp_path):
    cells, path = shipped.whole.cells, tmp_path / "forecast-vae.json"
    write_forecasts(study, cells, simulated(study)[1:])
    assert not path.exists() and len(missing_forecasts(study, cells)) == 1
    write_forecasts(study, cells, simulated(study))
    written = json.loads(path.read_text())
    truth = TRUTH.loss(written["parameters"], UNITS[1], ALL)
    assert (written["videos"], written["steps"]) == (ALL, 2000)
    assert written["loss"]["value"] == pytest.approx(truth, rel=0.01)
    assert not missing_forecasts(study, cells)

    missed = simulated(study, noise=0.002, withheld=1.1)
    write_forecasts(study, cells, missed)
    assert json.loads(path.read_text()) == written
    law, words = analysed(study, missed)
    assert max(point.videos for point in law.fitted.points) == 275
    assert "too low, and the result is outside its interval" in words
    assert "misses the aim of half that error" in words
    trivial = float(words.partition("the largest fitted run's ")[2].partition(",")[0])
    assert trivial == pytest.approx(TRUTH.loss(*UNITS), rel=0.01)

    page = write_study_page(study, simulated(study, withheld=1.0), tmp_path).read_text()
    assert "meets the aim" in page and page.count("<svg") == 3 and "At step 0" in page
    assert "meets the aim" in (tmp_path / "study.md").read_text()
    assert len((tmp_path / "runs.csv").read_text().splitlines()) == 1 + 32 * 4


def test_a_longer_withheld_run_is_forecast_at_its_own_lengths(shipped, tmp_path):
    asked = ask("laws.VAE.withheld_length=5")
    assert asked.expansion.tasks.keys() == shipped.expansion.tasks.keys()
    study = replace(asked.study, folder=str(tmp_path), designs=asked.study.designs[:1])
    withheld = [cell.runs for cell in asked.whole.cells if cell.arm["model"] == "VAE 256"]
    assert {runs["trunk"].plain["steps"] for runs in withheld} == {10_000}
    assert {runs["branch"].plain["steps"] for runs in withheld} == {1250, 2500, 5000, 10_000}
    write_forecasts(study, asked.whole.cells, simulated(study))
    law, words = analysed(study, outcomes := simulated(study, withheld=1.0))
    truth = TRUTH.loss(law.forecast.parameters, 10_000 * PER_STEP, ALL)
    assert law.forecast.by_steps["10000"] == pytest.approx(truth, rel=0.02)
    assert "5 times the steps" in words and "result of 2 of 2 seeds" in words
    assert "meets the aim" in write_study_page(study, outcomes, tmp_path).read_text()


def test_the_tiny_forecast_is_of_a_run_with_ten_times_the_flops():
    asked = read(CONFIGS / "studies/tiny/forecast.yaml", ["videos=absent"], seeds=None, only=None)
    assert list(asked.study.laws) == ["VAE"] and shortcomings(asked.study, asked.seeds) == []
    trunks = {cell.arm["model"]: cell.runs["trunk"] for cell in asked.whole.cells}
    assert {trunk.plain["optimizer"]["name"] for trunk in trunks.values()} == {"muon"}
    fitted, withheld = (
        total_flops(
            program.decode({**trunks[model].plain, "run": "run"}, FILE)[1], freeze_encoder=False
        )
        for model in ("VAE 160", "VAE 256")
    )
    assert withheld >= 10 * fitted > 0


@pytest.mark.parametrize(
    ("word", "line"),
    [
        ("laws.VAE.widths=[1/0]", "widths: takes fractions such as 1/3"),
        ("laws.VAE.videos=[2]", "a share of the videos is at most 1"),
        ("laws.VAE.stage=vea", "laws.VAE.stage: no stage is called 'vea'"),
        ("laws.VAE.withheld_width=1/2", "withheld_width: gives 128, and must exceed 160"),
        ("laws.VAE.withheld_length=0", "laws.VAE.withheld_length"),
        ("laws.VAE.rate_formula={width: -1}", "laws.VAE.rate_formula.*steps"),
        ("vae.optimizer.schedule=cosine", "needs optimizer.schedule: cooldown"),
    ],
)
def test_a_wrong_law_is_one_line(word, line):
    with pytest.raises(ConfigError, match=line):
        ask(word)


def test_a_design_that_could_not_test_its_forecast_is_named(study):
    design = study.designs[0]
    near = replace(design, videos=(*design.videos[1:-1], Fraction(1, 2)))
    assert near.shortcomings() == [
        "laws.VAE.videos: a law needs 5 different values, not 4; add more",
        "laws.VAE.withheld_videos: gives 1.50 times the videos of a fitted run, and a forecast "
        "should reach 2; raise it",
    ]


GRID = ("widths=[1/4, 1/2]", "videos=[1/8, 1/3]", "lengths=[1/2, 1]")
SHORT = [
    *("height=32", "width=32", "held_out.height=32", "held_out.width=32", "clips.num_held_out=8"),
    *("data.buckets=[{frames: 17, height: 32, width: 32, batch: 2}]", "objective.weight_lpips=0"),
    "denoiser.depth=2",
    *("vae.steps=10", "latte.steps=10", "latte.batch=4", "optimizer.warmup=2", "seeds=[0]"),
    *(f"stages.{stage}.sweep={{times: [0.5, 2]}}" for stage in ("vae", "latte")),
    *(f"laws.{name}.{key}" for name in ("VAE", "Latte") for key in GRID),
    *("laws.Latte.withheld_length=2", "quick_sweeps=true", FORMULA),
]


@pytest.mark.matrix
@pytest.mark.timeout(900)
@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(
    "words",
    [
        ["backbone.encoder_blocks=1", "backbone.decoder_blocks=1"],
        ["backbone=cnn", "optimizer=muon"],
    ],
    ids=["vit", "cnn"],
)
def test_both_laws_forecast_and_then_run_their_withheld_runs(words, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    run_in_this_process(monkeypatch)
    write_waves("videos", count=48, side=32)
    command = ["study", str(FILE), "videos=videos", "size=tiny", "folder=study", *SHORT, *words]
    assert cli.main(command) == 2  # too few sizes
    assert cli.main([*command, "withheld=true", "--pilot"]) == 2
    assert "forecast-vae.json is not there yet" in capsys.readouterr().err
    assert cli.main([*command, "--pilot"]) == 0
    forecasts = {path: path.read_text() for path in Path("study").glob("forecast-*.json")}
    assert len(forecasts) == 2
    begun = set(Path("study/runs").glob("*/*"))
    assert cli.main([*command, "withheld=true"]) == 0
    assert forecasts == {path: path.read_text() for path in forecasts}
    assert Path("study/study.md").read_text().count("result of 1 of 1 seeds") == 2
    study, outcomes, _ = stored_design(Path("study"))
    assert not any(one.stale for one in outcomes)
    assert len(outcomes) == 2 * 5 * 2
    assert len({Path(one.runs["trunk"]) for one in outcomes} - begun) == 2  # the withheld ones
    for one in outcomes:
        branch, trunk = Path(one.runs["branch"]), Path(one.runs["trunk"])
        rate = one.sweeps["trunk"].rate * study.rate_times(one.arm, "branch")
        assert read_config(branch)["optimizer"]["lr"] == pytest.approx(rate, rel=5e-3)
        assert one.data["tokens"] == one.data["steps"] * 20 * (2 if "pca" in one.values else 4)
        if one.arm["steps"] == ("20" if one.arm["model"] == "Latte 256" else "10"):
            last = (read_metrics(run, "held_out")[-1]["score"] for run in (branch, trunk))
            assert next(last) == next(last)
        if one.arm["model"] in ("Latte 256", "VAE 64" if "backbone=cnn" in words else "VAE 256"):
            name = one.arm["model"].split()[0].lower()
            forecast = json.loads(forecasts[Path(f"study/forecast-{name}.json")])
            assert forecast["videos"] == one.data["videos"]


def test_the_stored_design_of_a_law_is_its_study(with_formula, tmp_path):
    study = replace(with_formula.study, folder=str(tmp_path))
    store_design(study, [], command="again")
    assert stored_design(tmp_path) == (study, [], "again")
