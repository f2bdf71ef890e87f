"""A pipeline's frames are those of its parts, called by hand."""

import sys

import pytest
import torch

from launchers.gpu_checks import inference
from launchers.gpu_checks.declarations import NotPossibleError


@pytest.mark.matrix
@torch.no_grad()
def test_by_hand_the_frames_are_the_same() -> None:
    pipeline = inference._pipeline("tiny/vit")
    frames = inference._run(pipeline, output_type="pt")
    assert frames.shape == (1, 5, 3, 32, 64)
    assert torch.equal(frames, inference._by_hand(pipeline))


def test_without_diffusers_it_is_not_possible(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delitem(sys.modules, "pvvae.diffusers", raising=False)
    monkeypatch.setitem(sys.modules, "diffusers", None)
    with pytest.raises(NotPossibleError, match="needs diffusers"):
        next(inference.wan_pipeline())
