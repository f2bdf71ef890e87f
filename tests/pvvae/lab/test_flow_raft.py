"""RAFT with made-up weights: what is loaded, and how frames reach it."""

from pathlib import Path

import numpy as np
import pytest
import torch
from torch import nn

from arch.interface import import_torchvision
from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError
from pvvae.lab import flow
from pvvae.lab.clips import AnalysedClips, ClipQuestion
from pvvae.lab.flow import Raft


@pytest.fixture(scope="module")
def network() -> nn.Module:
    """The small network as torchvision builds it, untrained."""
    import_torchvision()
    from torchvision.models.optical_flow import raft_small

    with torch.random.fork_rng(devices=[]):
        torch.manual_seed(0)
        made: nn.Module = raft_small(weights=None).eval()
    return made


@pytest.fixture(scope="module")
def weights(network: nn.Module, tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("raft") / "raft_small.pth"
    torch.save(network.state_dict(), path)
    return path


def test_flow_is_that_of_frames_padded_by_their_edges(
    network: nn.Module, weights: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(flow, "UPDATES", 2)
    frames = np.random.default_rng(0).integers(0, 256, (2, 257, 262, 3), np.uint8)
    found = Raft(weights)(frames)
    wide = np.pad(frames, ((0, 0), (3, 4), (1, 1), (0, 0)), mode="edge")  # 264 x 264
    one, other = to_pixels(wide).unbind(dim=2)
    with torch.inference_mode():
        moved = network(one, other, num_flow_updates=2)[-1][0, :, 3:-4, 1:-1]
    assert found.shape == (1, 257, 262, 2)
    assert np.abs(found).max() > 0
    torch.testing.assert_close(torch.from_numpy(found[0]), moved.permute(1, 2, 0))


def test_clips_take_their_flow_from_it(
    weights: Path, scenes: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(flow, "UPDATES", 1)
    asked = ClipQuestion(
        where=scenes, num=1, frames=2, height=32, width=32, seed=0, flow="raft", raft=weights
    )
    clips = AnalysedClips(asked)
    frames = clips.frames(0)
    np.testing.assert_array_equal(clips.flow(0, frames), Raft(weights)(frames))
    assert clips.protocol()["flow"].startswith("RAFT of torchvision, raft_small.pth, sha256 ")


def test_another_file_is_refused_in_one_line(weights: Path, tmp_path: Path) -> None:
    torch.save({"weight": torch.zeros(2)}, tmp_path / "other.pth")
    with pytest.raises(ConfigError, match="weights of another architecture: it lacks"):
        Raft(tmp_path / "other.pth")
    renamed = tmp_path / "raft_large_C_T_SKHT_V2-ff5fadd5.pth"
    renamed.write_bytes(weights.read_bytes())
    with pytest.raises(ConfigError, match="and its name says ff5fadd5; copy it again"):
        Raft(renamed)
    with pytest.raises(ConfigError, match="no such file; fetch RAFT, large with 'curl"):
        Raft(tmp_path / "none.pth")
