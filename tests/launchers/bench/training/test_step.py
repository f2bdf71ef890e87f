from unittest.mock import Mock

import pytest
import torch

from launchers.arguments import Parser
from launchers.bench.training import step, step_worker
from launchers.bench.training.plain_loop import PlainLoop
from launchers.bench.training.toy_data import make_shards
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.packages import HOME
from stages import program

CONFIG = SHIPPED_CONFIGS / "lapped/cpu/cnn.yaml"
SMALL_WAN = "vae: {name: wan2.1, sizes: {base_dim: 4, num_res_blocks: 1}}"


def bench(*words):
    parser = Parser()
    step.declare(parser)
    short = ["--clip", "5x32x32", "--steps", "1", "--blocks", "2", "--warmup", "0"]
    return step.run(parser.parse_args([*map(str, words), *short]))


def test_the_plain_loop_trains_the_peer(tmp_path):
    (tmp_path / "wan.yaml").write_text(SMALL_WAN)
    data = make_shards(tmp_path, size=16, frames=5)
    words = [f"data.train={data}", "data.held_out=null", "data.slots=1", "optimizer.warmup=0"]
    words += ["data.buckets=[{frames: 5, height: 16, width: 16, batch: 2}]", "optimizer.lr=0.01"]
    torch.manual_seed(0)
    loop = PlainLoop(program.load(CONFIG, words)[1], str(tmp_path / "wan.yaml"))
    before = [p.detach().clone() for p in loop._vae.encoder.conv_in.parameters()]
    assert loop.step(0) > 0
    assert not any(map(torch.equal, before, loop._vae.encoder.conv_in.parameters(), strict=True))


@pytest.mark.usefixtures("group")
@pytest.mark.parametrize(("stage", "frozen"), [("predictive", False), ("decoder_finetune", True)])
def test_the_step_has_no_gan_and_freezes_what_its_stage_does(stage, frozen, tmp_path):
    parser, path, trainer_of = Parser(), SHIPPED_CONFIGS / f"tiny/vit/{stage}.yaml", Mock()
    step.declare(parser)
    arguments = parser.parse_args([str(path), "init=run", "discriminator.channels=8", "--busy"])
    config = program.load(path, step._words(arguments, (5, 32, 32), tmp_path)[2:])[1]
    assert config.discriminator is None
    step_worker._ours(trainer_of, config)
    trainer_of.assert_called_once_with(config, freeze_encoder=frozen)


@pytest.mark.matrix
def test_two_checkouts_take_the_same_steps():
    result = bench(CONFIG, "--against", HOME)
    ours, other = ([report["loss"] for report in of] for of in result["blocks"].values())
    assert ours == other
    assert len(set(ours)) == 2
    assert "ours/other cpu" in step.table(result)


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ((CONFIG, "--against", SHIPPED_CONFIGS), "--against: .* is not a checkout"),
        ((CONFIG, "--peer", "wan9"), "no model is called 'wan9'"),
        ((SHIPPED_CONFIGS / "tiny/cnn/latte.yaml", "--busy"), "does not train a VAE"),
    ],
)
def test_mistakes_are_one_line(words, message):
    with pytest.raises(ConfigError, match=message):
        bench(*words)
