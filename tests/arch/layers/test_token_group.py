"""Alone, a process holds all tokens; who can share them says so."""

import pytest
import torch

from arch.interface import Shareable
from arch.layers.token_group import TokenGroup, check_heads
from launchers.gpu_checks.comparing import fresh
from tests.support.tiny import backbone_configs, denoiser_config


class OfThree(TokenGroup):
    """Stands for a sequence-parallel group: only its size is looked at."""

    processes = 3


def test_alone_nothing_moves():
    x = torch.randn(2, 3, 4)
    sequence = TokenGroup()
    assert sequence.processes == 1
    assert sequence.split(x, dim=1) is x
    assert sequence.gather(x, dim=1, length=3) is x
    assert sequence.exchange(x, whole=1, length=3, split=2) is x


def test_each_process_needs_equally_many_heads():
    for processes in (1, 2, 3, 6):
        check_heads(6, processes)
    with pytest.raises(
        ValueError, match="4 processes cannot share 6 attention heads evenly; use 1 or 2 or 3 or 6"
    ):
        check_heads(6, 4)


@pytest.mark.parametrize("config", backbone_configs(), ids=lambda config: config.name)
def test_a_backbone_shares_its_clips_or_refuses(config):
    backbone = config.build()
    with pytest.raises(ValueError, match="3 processes"):
        backbone.share(OfThree())
    held = [m.sequence for m in backbone.modules() if hasattr(m, "sequence")]
    assert all(type(sequence) is TokenGroup for sequence in held)
    backbone.share(alone := TokenGroup())
    assert all(m.sequence is alone for m in backbone.modules() if hasattr(m, "sequence"))


def test_a_network_that_says_nothing_is_computed_by_one():
    network = Shareable()
    network.check_sharing(1)
    with pytest.raises(ValueError, match="Shareable cannot share a clip between 2 processes"):
        network.check_sharing(2)


class Reversed(OfThree):
    """Holds the tokens in the opposite order, so that a missed or misplaced call shows."""

    def __init__(self):
        self.exchanges = 0

    def split(self, x, *, dim):
        return x.flip(dim)

    def gather(self, x, *, dim, length):
        assert x.shape[dim] == length
        return x.flip(dim)

    def exchange(self, x, *, whole, length, split):
        self.exchanges += 1
        return self.split(self.gather(x, dim=whole, length=length), dim=split)


@torch.no_grad()
def test_latte_computes_the_same_from_tokens_that_its_sp_group_rearranges():
    config = denoiser_config()
    network = fresh(config)
    inputs = torch.randn(1, config.latent_channels, 3, 2, 4), torch.rand(1, 3), torch.tensor([0])
    alone = network(*inputs)
    network.share(sp_size := Reversed())
    torch.testing.assert_close(network(*inputs), alone)
    assert sp_size.exchanges == config.depth - 1 and alone.std() > 0.01
