"""What a step tells about its parts: gradient norms, the sources of its clips, profiled ranges."""

import json
import math
from collections import Counter
from pathlib import Path

import pytest

from pvvae.data.clips import TrainingClips
from pvvae.run.folder import read_metrics
from pvvae.vae import trainer
from tests.stages.curves import EPSILON, SHARDED, curve
from tests.stages.short import run_stage
from tests.support.processes import run_group

pytestmark = pytest.mark.usefixtures("group")

SHORT = ("init=null", "steps=2", "data.held_out=null", "objective.weight_lpips=0", *EPSILON)
PARTS = ("encoder", "decoder")
ENGINES = {
    **{f"zero{stage}": f"engine.zero_stage={stage}" for stage in (1, 2, 3)},
    **{
        f"offloaded{stage}": f"engine.zero_stage={stage} engine.offload=optimizer"
        for stage in (2, 3)
    },
}


def mix(shards: Path) -> str:
    return f'data.more=[{{"train":"{shards}/held_out","weight":0.5}}]'


@pytest.fixture(scope="module")
def plain(shards, group, tmp_path_factory) -> tuple[Path, dict[str, list[float]]]:
    """A run under ZeRO 0, and the norms of its parameters' own gradients."""
    folder, norms = tmp_path_factory.mktemp("plain"), {part: [] for part in PARTS}
    whole = trainer.step_all_or_none

    def step(rates, **named):
        if (engine := next(iter(rates))).at_boundary:
            for part in PARTS:
                parameters = engine.network.get_submodule(f"backbone.{part}").parameters()
                norms[part].append(math.sqrt(sum(p.grad.square().sum() for p in parameters)))
        return whole(rates, **named)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(trainer, "step_all_or_none", step)
        run_stage("predictive", shards, folder, *SHORT, mix(shards), "engine.zero_stage=0")
    return folder / "predictive", norms


def assert_norms(run: Path, norms: dict[str, list[float]]) -> None:
    for part in PARTS:
        assert len(norms[part]) == 2
        assert curve(run, f"{part}_gradient_norm") == pytest.approx(norms[part], rel=1e-4)


def test_the_norms_of_encoder_and_decoder_are_those_of_their_gradients(plain):
    assert_norms(*plain)


@pytest.mark.parametrize("name", ENGINES)
def test_they_are_the_same_under_any_zero_stage(plain, shards, tmp_path, name):
    run_stage("predictive", shards, tmp_path, *SHORT, mix(shards), *ENGINES[name].split())
    assert_norms(tmp_path / "predictive", plain[1])


@pytest.mark.matrix
def test_two_processes_log_the_same_norms_and_counts(plain, shards, tmp_path):
    engines = ENGINES | {"zero0": "engine.zero_stage=0"}
    common = " ".join([*SHORT, *SHARDED, mix(shards)])
    jobs = [f"{name} predictive {common} {words}" for name, words in engines.items()]
    run_group(["-m", "tests.stages.worker", str(shards), str(tmp_path), *jobs], processes=2)
    for name in engines:
        assert_norms(tmp_path / name, plain[1])
        for key in ("clips_of_source_0", "clips_of_source_1"):
            assert curve(tmp_path / name, key) == curve(plain[0], key)


def test_a_line_counts_the_clips_of_each_source_since_the_last(shards, tmp_path):
    words = (*SHORT, mix(shards), "steps=4", "loop.log_every=4", "loop.evaluate_every=4")
    config = run_stage("predictive", shards, tmp_path, *words, "loop.checkpoint_every=4")
    data = TrainingClips(config.data, steps=4, seed=config.seed)
    own = {data.index.sample(i).key for i in range(len(data.index))}
    keys = [key for step in range(4) for slot in range(2) for key in data.batch(step, slot).keys]
    counts = Counter(key in own for key in keys)
    (line,) = read_metrics(tmp_path / "predictive", "train")
    assert (line["clips_of_source_0"], line["clips_of_source_1"]) == (counts[True], counts[False])
    assert min(counts[True], counts[False]) > 0


def test_a_profile_has_a_range_for_each_network_and_loss(shards, tmp_path):
    more = ("objective.gan_start=0", "objective.pixel_losses.log={name: log_error, weight: 1.0}")
    profiled = ("watch.profile_start=1", "watch.profile_steps=1", "objective.weight_lpips=1")
    run_stage("predictive", shards, tmp_path, *SHORT, *more, *profiled)
    (trace,) = (tmp_path / "predictive/profile").glob("*.json")
    names = {event.get("name") for event in json.loads(trace.read_text())["traceEvents"]}
    losses = {f"loss.{name}" for name in ("rec", "kl", "lpips", "gan", "log")}
    assert names >= {*PARTS, *losses, "discriminator", "backward", "optimizer"}
