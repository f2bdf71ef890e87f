"""Plugins of the objective in real runs, under ZeRO 3 on two processes."""

import pytest
import torch

from pvvae.plan.compute import total_flops
from pvvae.pretrained.runs import checkpoint_of, load_vae
from pvvae.report.runs.curves import write_plots
from pvvae.run.fragments import FragmentReader
from tests.pvvae.plan.stages import config_of
from tests.stages.curves import EPSILON, SHARDED, curve, in_words, vit
from tests.stages.short import run_stage
from tests.support.objective_plugins import EXAMPLES, NAMES, all_terms, member, write_small_dino
from tests.support.processes import run_group, run_pvvae
from tests.support.tiny import CONFIGS

BUCKET = {"frames": 9, "height": 48, "width": 48, "batch": 2}
SMALL = [
    *vit().split(),
    *EPSILON,
    *in_words({"data.buckets": [BUCKET], "held_out.frames": 9, "steps": 4}),
    *in_words({"objective.weight_lpips": 0, "objective.weight_predicted": 0.5}),
]
OWN = {
    "masking": {"name": "scattered"},
    "regularizers": {"next": {"name": "linear_dynamics", "weight": 0.1}},
    "pixel_losses": {"l1": {"name": "absolute_error", "weight": 1}},
}


@pytest.fixture(scope="module")
def words(tmp_path_factory):
    """Overrides by run: the manual's three files, and each mask with all shipped terms."""
    folder = tmp_path_factory.mktemp("plugins")
    for i, text in enumerate(EXAMPLES):
        assert len(text.splitlines()) <= 40
        (folder / f"idea{i}.py").write_text(text)
    terms = all_terms(write_small_dino(folder / "dino"))
    settings = {"own": {"plugins": sorted(map(str, folder.glob("*.py"))), "objective": OWN}}
    for name in NAMES["masking"]:
        settings[name] = {"objective": terms | {"masking": member("masking", name)}, "steps": 3}
    settings["padded"] = {"objective.max_padded_ratio": 0.75, "steps": 3}
    return {name: [*SMALL, *in_words(values)] for name, values in settings.items()}


@pytest.fixture(scope="module")
def runs(words, shards, tmp_path_factory):
    folder = tmp_path_factory.mktemp("runs")
    jobs = [[name, "predictive", *extra] for name, extra in words.items()]
    jobs += [["resumed", "predictive", *words["own"], *end] for end in (["until=3"], [])]
    noise = in_words({"objective.regularizers.rae": {"name": "latent_noise", "mode": "add"}})
    jobs += [["decoder", "decoder_finetune", *SMALL, *noise, "steps=2", f"init={folder}/tubes"]]
    lines = [" ".join([*job, "engine.zero_stage=3", *SHARDED]) for job in jobs]
    run_group(["-m", "tests.stages.worker", str(shards), str(folder), *lines], processes=2)
    return folder


def test_external_plugins_train_and_resume_exactly(runs):
    whole, resumed = (
        FragmentReader(checkpoint_of(runs / name).folder / "generator").network(averaged=False)
        for name in ("own", "resumed")
    )
    torch.testing.assert_close(resumed, whole, rtol=0, atol=0)
    assert whole["regularizers.0.matrix"].triu(1).any()
    for term in ("mse", "kl", "loss_next", "loss_l1"):
        for kind in ("train", "held_out"):
            assert curve(runs / "resumed", term, kind) == curve(runs / "own", term, kind)


def test_external_terms_are_logged_validated_and_plotted(runs, tmp_path):
    plots = {path.stem for path in write_plots(runs / "own", tmp_path)}
    for term in ("loss_next", "loss_l1"):
        assert len(curve(runs / "own", term)) == 4 and curve(runs / "own", term, "held_out")
        assert f"predictive-{term}" in plots


def test_external_plugins_are_planned(words):
    done = run_pvvae("plan", CONFIGS / "tiny/vit/predictive.yaml", *words["own"])
    assert done.returncode == 0, done.stderr


def test_a_plan_counts_frozen_networks_and_what_a_mask_saves(words):
    plain, future, mixture, tubes = (
        total_flops(config_of("tiny/vit/predictive.yaml", *extra, "steps=50"), freeze_encoder=False)
        for extra in (SMALL, words["future"], words["mixture"], words["tubes"])
    )
    assert plain < future < mixture < tubes


@pytest.mark.parametrize("name", [*NAMES["masking"], "padded"])
def test_one_process_gives_the_same_losses_and_gradients(
    name, words, runs, shards, tmp_path, group
):
    config = run_stage("predictive", shards, tmp_path, *words[name])
    for term in {*config.objective.weights, "gan", "gradient_norm"} - {"lpips"}:
        assert curve(runs / name, term)
        for kind in ("train", "held_out"):
            expected = pytest.approx(curve(runs / name, term, kind), rel=1e-4, abs=1e-6)
            assert curve(tmp_path / "predictive", term, kind) == expected, term


def test_decoder_fine_tuning_with_noise_starts_from_a_regularized_run(runs):
    before, after = (load_vae(runs / name).state_dict() for name in ("tubes", "decoder"))
    changed = {name for name in before if not torch.equal(before[name], after[name])}
    assert changed and all(name.startswith("backbone.decoder") for name in changed)
