"""``pvvae debug`` finds planted faults with their module and line, and none in our networks."""

import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
import torch

from arch import registry
from launchers import cli
from launchers.debugging import table
from launchers.debugging.examination import judged
from pvvae.data.clips import TrainingClips
from pvvae.errors import ConfigError
from pvvae.testing import check_network
from stages import program
from tests.launchers.debugging import planted
from tests.launchers.studies.own_network import block
from tests.stages.short import overrides
from tests.support.tiny import CONFIGS

pytestmark = pytest.mark.usefixtures("group")

CONFIG = Path(__file__).with_name("planted.yaml")
OWN = CONFIGS.parent / "docs/own-network.md"
BF16 = ("engine.precision=bf16", "engine.activation_checkpointing=all", "engine.zero_stage=3")


@pytest.fixture
def debug(shards, tmp_path, monkeypatch, capsys):
    """Run the command in an empty folder, with a clock that counts its readings."""

    def tick():
        planted.TICKS[0] += 1
        return planted.TICKS[0]

    def run(*words, config=CONFIG):
        own = [f"data.train={shards}/train", "--overfit", "0"] if config == CONFIG else []
        status = cli.main(["debug", str(config), *own, *words])
        said = capsys.readouterr()
        return status, said.out + said.err * (status == 2)

    monkeypatch.setattr(table, "clock", tick)
    monkeypatch.chdir(tmp_path)
    return run


def line_of(mark: str) -> str:
    lines = Path(planted.__file__).read_text().splitlines()
    (number,) = (i for i, line in enumerate(lines, 1) if line.endswith(f"  # {mark}"))
    return f"planted.py:{number}: "


def row_of(said: str, module: str) -> list[str]:
    return next(line.split() for line in said.splitlines() if line.startswith(f"{module} "))


def test_a_sound_network_gets_a_table_overfits_and_leaves_nothing(debug, tmp_path):
    status, said = debug("--overfit", "100")
    assert (status, "slow:" in said) == (0, False)
    assert "It fell as it should" in said
    # A block has 16 x 16 x 3 + 16 x 16 weights, 32 biases and a gain, and this one runs twice.
    assert row_of(said, "encoder.sound")[1:5] == ["Block", "2", "2x16x3x2x2", "1,057"]
    shares = [row_of(said, "encoder")[5:7], row_of(said, "decoder")[5:7]]
    assert all(30 < float(share.rstrip("%")) < 60 for pair in shares for share in pair)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.filterwarnings("ignore:std")
@pytest.mark.parametrize("engine", [(), BF16], ids=["fp32", "bf16 with recomputation"])
@pytest.mark.parametrize(
    ("fault", "words"),
    [
        ("nan", "The output of encoder.faulty is the first that is not finite: log gives NaN"),
        ("inf", "The output of encoder.faulty is the first that is not finite: exp gives inf"),
        ("in_place", "The output of encoder.faulty is the first that is not finite: sqrt_ "),
        ("image", "The output of encoder.faulty is the first that is not finite: std "),
        ("between", "The output of encoder is the first that is not finite: acosh "),
        ("nan_backward", "The gradient in encoder.faulty is the first that is not finite"),
        ("masked", "The gradient in encoder.faulty is the first that is not finite"),
        ("own_backward", "The gradient in encoder.faulty is the first that is not finite"),
        ("overwritten", "encoder.faulty raises RuntimeError in its backward pass"),
        ("leak", "Future frames leak into the latents in encoder.faulty.mix:"),
        ("mean", "leak into the latents in encoder.faulty, before it calls encoder.faulty.side"),
    ],
)
def test_a_fault_is_named_with_its_module_and_line(debug, fault, words, engine):
    status, said = debug(f"backbone.fault={fault}", *engine)
    assert status == 1
    assert line_of(fault) in said.partition(words)[2].splitlines()[1]


def test_a_loss_plugins_gradient_is_named(debug):
    said = debug("objective.pixel_losses.root={name: planted_root, weight: 1.0}")[1]
    assert "the gradient of the loss term loss_root was not finite" in said
    assert line_of("loss") in said.partition("The gradient in loss.root ")[2].splitlines()[1]


def test_a_weight_that_is_not_finite_is_named(debug):
    said = debug("backbone.fault=weight")[1]
    assert "since the parameter decoder.first.weight is not finite" in said


@pytest.mark.parametrize("stage", [0, 1, 2])
def test_a_detached_branch_is_named_and_the_rest_still_trains(debug, stage):
    status, said = debug("backbone.fault=detached", f"engine.zero_stage={stage}", "--overfit", "99")
    assert (status, said.count("problem:")) == (1, 1)
    assert "refuse them: encoder.faulty.side.weight, encoder.faulty.side.bias. Look" in said
    assert "It fell as it should" in said


def test_gradients_that_stay_zero_or_miss_the_latents_are_named(debug):
    said = debug("backbone.fault=zero", "--overfit", "10")[1]
    assert "every step: encoder.faulty.side.weight, encoder.faulty.side.bias. Look" in said
    assert "The decoder passes no gradient to its latents" in debug("backbone.fault=cut")[1]


def test_a_slow_module_is_named_even_below_the_tables_depth(debug):
    status, said = debug("backbone.fault=slow", "--depth", "0")
    assert status == 0
    assert "Check why so much time goes to encoder.faulty." in said
    assert re.search(r"slow: \d\d% of the time goes to encoder.faulty, far more", said)
    assert float(row_of(said, "encoder.faulty")[5].rstrip("%")) > 90
    assert "encoder.sound " not in said.partition("Without their children")[0]


def test_a_loss_that_does_not_fall_is_a_problem(debug):
    status, said = debug("optimizer.lr=1e-9", "--overfit", "20")
    assert (status, "It did not fall." in said) == (1, True)


def test_a_loss_that_stalls_at_a_single_colour_is_a_problem_and_a_trained_ones_is_not():
    assert judged([1.0] * 10 + [0.3] * 30, constant=0.3)[0] is False
    assert judged([0.02] * 10 + [0.015] * 30, constant=0.3)[0] is True
    assert judged([1 - step / 200 for step in range(40)], constant=0.3)[0] is True


@pytest.mark.parametrize("arch", ["cnn", "vit", "vit_plus"])
def test_our_backbones_raise_no_alarm_with_their_gan(debug, shards, tmp_path, arch):
    words = overrides("predictive", shards, tmp_path, backbone=arch.removesuffix("_plus"))
    config = tmp_path / "own.yaml"
    bases = [f"{CONFIGS}/tiny/{name}.yaml" for name in ("shared/predictive", f"{arch}/backbone")]
    config.write_text(f"extends: {[*bases, f'{CONFIGS}/tiny/discriminator/patchgan3d.yaml']}")
    status, said = debug(*words, "init=null", "--overfit", "12", config=config)
    assert (status, "slow:" in said) == (0, False)
    assert row_of(said, "discriminator")[2] == "2"


def test_a_branch_that_works_only_on_withheld_frames_raises_no_alarm(debug, shards):
    words = (f"data.train={shards}/train", "init=null", "objective.weight_lpips=0")
    small = "data.buckets=[{frames: 9, height: 32, width: 32, batch: 2}]"
    status, said = debug(*words, small, "--overfit", "10", config=CONFIGS / "lapped/cpu/cnn.yaml")
    assert (status, "decoder.predictor" in said) == (0, True)


def test_a_size_gives_latte_the_latents_that_its_pipeline_will_make(debug, tmp_path):
    status, said = debug("size=mini", "batch=2", config=CONFIGS / "vit/latte.yaml")
    assert (status, "so the latents are random" in said) == (0, True)
    assert row_of(said, "denoiser")[1:4] == ["Latte", "1", "2x16x5x4x4"]
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("words", "line"),
    [
        (["data.train=nowhere"], "nowhere"),
        (["--step", "41"], "--step: this config has 40 steps"),
        (["--stage", "latte"], "is the config of one stage already"),
    ],
)
def test_a_mistake_gets_one_line(debug, words, line):
    status, said = debug(*words)
    assert (status, line in said) == (2, True)


def failure(shards: Path, *words: str) -> str:
    run, config = program.load(CONFIG, [f"data.train={shards}/train", *words])
    with pytest.raises(ConfigError) as raised:
        run(config)
    return str(raised.value)


def test_a_run_names_the_parameter_and_a_command_that_finds_the_line(debug, shards):
    message = failure(shards, "backbone.fault=nan_backward")
    assert "At step 1, the losses were finite, but the gradient of encoder" in message.replace(
        "backbone.", ""
    )
    assert "optimizer.lr" not in message  # no step was taken, so that cannot be the cause
    _, _, config, *words = shlex.split(message.split("`")[1])
    assert line_of("nan_backward") in debug(*words, config=config)[1]


def test_the_command_repeats_a_late_step_with_its_weights_and_clips(debug, shards, monkeypatch):
    whole, seen = TrainingClips.iterate, []

    def iterate(self, start, micro_batches, **named):
        for step, batches in enumerate(whole(self, start, micro_batches, **named), start):
            if step == 3:
                seen.append([batch.keys for batch in batches] + [named["rollbacks"]])
            spoiled = replace(batches[-1], x=torch.full_like(batches[-1].x, torch.nan))
            yield [*batches[:-1], spoiled] if step >= 3 else batches

    monkeypatch.setattr(TrainingClips, "iterate", iterate)
    message = failure(shards)
    assert "At step 4, the loss terms mse, diff, kl were not finite" in message
    _, _, config, *words = shlex.split(message.split("`")[1])
    before = {path: path.stat().st_mtime_ns for path in Path().rglob("*")}
    status, said = debug(*words, config=config)
    assert (status, "abandoned_1/step_00000003" in said) == (1, True)
    assert "of the batch is not finite" in said
    assert seen[-1] == seen[-2] != seen[0]
    assert before == {path: path.stat().st_mtime_ns for path in Path().rglob("*")}


def test_check_network_catches_a_gradient_that_is_not_finite():
    check_network(planted.PlantedConfig(latent_channels=4))
    with pytest.raises(AssertionError, match=r"gradient of encoder.faulty.mix.bias is not finite"):
        check_network(planted.PlantedConfig(latent_channels=4, fault="nan_backward"))
    with pytest.raises(AssertionError, match=r"^planted_fault: its output is not finite[^\n]*$"):
        check_network(planted.PlantedConfig(latent_channels=4, fault="nan"))


@pytest.mark.parametrize("words", [(), ("size=mini",)])
def test_the_file_of_a_network_is_enough(debug, tmp_path, monkeypatch, words):
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    for name, source in enumerate(re.findall(r"```python\n(.*?)```", OWN.read_text(), re.S)):
        (tmp_path / ("blocks.py", "patches.py")[name]).write_text(source)
    (tmp_path / "mine.yaml").write_text(block("own-network.md", "Write it", "yaml"))
    status, said = debug(*words, "--overfit", "0", config="mine.yaml")
    assert (status, "Unpatch" in said, "init:" in said) == (0, True, False), said
