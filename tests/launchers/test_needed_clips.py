"""What a config's buckets ask of packed clips."""

from pathlib import Path

import pytest

from launchers.needed_clips import NeededClips, needed_clips
from pvvae.errors import ConfigError
from tests.support.processes import ROOT

PREDICTIVE = ROOT / "configs/cnn/predictive.yaml"


@pytest.fixture
def at_eight(tmp_path: Path) -> Path:
    """A config of paper size that learns eight frames a second."""
    path = tmp_path / "eight.yaml"
    path.write_text(f"extends: {PREDICTIVE}\nrun: runs/eight\ndata: {{fps: 8}}\n")
    return path


def test_clips_are_as_large_and_long_as_the_largest_buckets() -> None:
    assert needed_clips(PREDICTIVE) == NeededClips(frames=17, short_side=512, fps=None)


def test_clips_have_the_rate_of_the_config(at_eight: Path) -> None:
    assert needed_clips(at_eight) == NeededClips(frames=17, short_side=512, fps=8)


def test_clips_of_a_higher_rate_last_as_long(at_eight: Path) -> None:
    assert needed_clips(at_eight, fps=12) == NeededClips(frames=25, short_side=512, fps=12)


def test_a_config_without_buckets_is_refused() -> None:
    with pytest.raises(ConfigError, match="has no buckets of clips; name a config that trains a V"):
        needed_clips(ROOT / "configs/cnn/latte.yaml")
