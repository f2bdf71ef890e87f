"""State that a checkpoint would lose is saved, named or refused."""

from contextlib import nullcontext
from dataclasses import dataclass

import pytest
import torch
from torch import nn

from arch.interface import Discriminator, DiscriminatorConfig
from pvvae.engine import Engine, EngineConfig
from pvvae.engine.settings import OptimizerConfig
from pvvae.errors import ConfigError
from pvvae.testing import check_network

pytestmark = pytest.mark.usefixtures("group")


class Layer(Discriminator):
    """It calls ``change`` on itself in each training pass, and skips a block if that says so."""

    def __init__(self, change):
        super().__init__()
        self.change, self.count, self.last, self.calls = change, 0, None, 0
        self.first, self.second = nn.Linear(32, 4), nn.utils.spectral_norm(Own(4, 4))
        self.book = nn.Embedding(1, 4).requires_grad_(False)
        self.teacher = nn.Linear(4, 4).requires_grad_(False)
        self.mask = torch.tensor([-torch.inf, 0.0, torch.inf])
        self.register_buffer("angles", torch.ones(2, dtype=torch.cfloat), persistent=False)
        self.register_buffer("mean", torch.zeros(()), persistent=False)
        self.register_buffer("late", None)

    def forward(self, x):
        self.calls += 1  # which nothing reads, so it may be lost
        x = self.first(x) + self.book.weight
        return (x if self.training and self.change(self) is True else self.second(x)).flatten(1)


class Own(nn.Linear):
    pass


class WithExtraState(Layer):
    def get_extra_state(self):
        return self.count


def trained(network, checkpoint=None, **keys):
    config = EngineConfig(**{"zero_stage": 2, "precision": "fp32"} | keys)
    engine = Engine(network, config=config, optimizer=OptimizerConfig(lr=1e-2), accumulation=1)
    if checkpoint:
        engine.load(checkpoint)
    for _ in range(4):
        engine.backward(engine(torch.ones(2, 32, dtype=engine.dtype)).float().sum())
        engine.step(lr=1e-2)
    return engine


def checked(network):
    @dataclass(frozen=True, kw_only=True)
    class Config(DiscriminatorConfig):
        name = "own"

        def build(self):
            return network()

    check_network(Config())


@pytest.mark.parametrize(("stage", "precision"), [(2, "fp32"), (3, "bf16")])
def test_a_code_book_without_a_gradient_is_saved_and_loaded(stage, precision, tmp_path, capsys):
    def new():
        return Layer(lambda one: one.book.weight.data.fill_(7.0))

    engine = trained(new(), zero_stage=stage, precision=precision)
    engine.snapshot()(tmp_path)
    other = Engine(new(), config=engine.config, optimizer=OptimizerConfig(lr=1e-2), accumulation=1)
    other.load(tmp_path)
    assert other.network.book.weight.tolist() == [[7.0] * 4]
    assert isinstance(other.network.teacher.weight, nn.Parameter)
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "change"),
    [
        ("count", lambda one: setattr(one, "count", one.count + 1)),
        ("mean", lambda one: one.mean.add_(0.1)),
        ("teacher.bias", lambda one: one.teacher.bias.data.add_(0.1)),
        (None, lambda one: setattr(one, "last", torch.rand(3))),
        (None, lambda one: setattr(one, "count", 17)),
    ],
)
def test_state_outside_the_checkpoint_is_refused_but_a_cache_is_not(name, change, capsys):
    with pytest.raises(ConfigError, match=f"^{name} changes in") if name else nullcontext():
        trained(Layer(change))
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("network", "line"),
    [
        (lambda: Layer(lambda one: setattr(one, "late", torch.ones(2))), "late gets its shape"),
        (lambda: Layer(lambda one: torch.rand(()).item() < 0.9), "by 0 instead of skipping it"),
    ],
)
def test_training_and_the_public_check_refuse_the_same_layers(network, line):
    torch.manual_seed(0)
    with pytest.raises(ConfigError, match=line):
        trained(network())
    with pytest.raises(AssertionError, match=line):
        checked(network)


def test_extra_state_trains_until_it_changes_and_fails_the_public_check(capsys):
    trained(WithExtraState(lambda one: None))
    assert "warning" not in capsys.readouterr().err
    with pytest.raises(ConfigError, match=r"^the extra state of WithExtraState changes"):
        trained(WithExtraState(lambda one: setattr(one, "count", 17)))
    with pytest.raises(AssertionError, match="get_extra_state"):
        checked(lambda: WithExtraState(lambda one: None))


def test_a_run_that_began_with_a_late_buffer_continues_with_a_warning(tmp_path, capsys):
    begun = trained(Layer(lambda one: None))
    begun.snapshot()(tmp_path)
    network = Layer(lambda one: setattr(one, "late", torch.ones(2)))
    trained(network, checkpoint=tmp_path)
    assert capsys.readouterr().err.count("warning: the buffer late gets its shape") == 1


def test_a_run_that_began_with_a_counter_continues_with_a_warning(tmp_path, capsys):
    trained(Layer(lambda one: None)).snapshot()(tmp_path)
    trained(Layer(lambda one: setattr(one, "count", one.count + 1)), checkpoint=tmp_path)
    assert capsys.readouterr().err.count("warning: count changes in training") == 1


def test_a_clash_of_types_under_bf16_names_a_buffer_in_float32():
    network = Layer(lambda one: one.first(one.mean.expand(32)))
    with pytest.raises(RuntimeError, match="Buffers such as mean stay in float32"):
        trained(network, precision="bf16")
