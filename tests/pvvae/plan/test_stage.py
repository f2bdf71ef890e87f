import pytest

from pvvae.plan.stage import usual_machines
from stages import program
from tests.support.tiny import CONFIGS


@pytest.mark.parametrize(
    ("name", "words", "machines"),
    [
        ("cnn/predictive.yaml", [], (2, 8)),
        ("own/24gb.yaml", [], (1, 8)),
        ("tiny/cnn/latte.yaml", ["slots=1"], (1, 1)),
        ("own/24gb.yaml", ["sequence_parallel=5"], (2, 8)),
    ],
)
def test_a_plan_is_for_as_many_gpus_as_a_config_can_use(
    name: str, words: list[str], machines: tuple[int, int]
) -> None:
    _, config = program.load(CONFIGS / name, words)
    assert usual_machines(config) == machines
