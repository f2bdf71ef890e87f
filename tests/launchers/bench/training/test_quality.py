"""Time to quality: which runs are compared, and which configs are refused."""

import argparse

import pytest

from launchers.bench.training import quality
from pvvae.errors import ConfigError
from tests.support.tiny import CONFIGS

RIVALS = sorted((CONFIGS / "lapped/quality").glob("*.yaml"))


def test_only_a_run_that_is_quicker_and_no_worse_has_a_ratio():
    runs = {
        "quick": {"cpu_seconds": 10.0, "psnr": 24.0},
        "slow": {"cpu_seconds": 120.0, "psnr": 22.0},
        "better": {"cpu_seconds": 100.0, "psnr": 25.0},
    }
    assert quality.speedups(runs) == {"quick / slow": 12.0, "better / slow": 1.2}


@pytest.mark.parametrize(
    ("change", "message"),
    [("held_out: {clips: 3}", "validates on other clips"), ("steps: 3", "has the same run")],
)
def test_configs_that_cannot_be_compared_are_refused_before_training(change, message, tmp_path):
    other = tmp_path / "other.yaml"
    other.write_text(f"extends: {RIVALS[0]}\n{change}\n")
    with pytest.raises(ConfigError, match=message):
        quality.run(argparse.Namespace(configs=[*RIVALS, other]))
