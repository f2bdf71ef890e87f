"""Packed clips that see each other are found."""

import pytest
from torch import Tensor

from arch.vit import ViT
from launchers.gpu_checks import kernels


@pytest.fixture(autouse=True)
def small(monkeypatch: pytest.MonkeyPatch) -> None:
    sizes = ((5, 32, 32), (1, 48, 32))
    monkeypatch.setitem(kernels.PACKED_SIZES, "cpu", ("tiny/vit", sizes))


def test_they_encode_as_one_by_one_and_are_timed_beside_two_ways() -> None:
    error, alone, padded = kernels.packed()
    assert error.right
    assert (alone.most, padded.most) == (None, 1.0)


def test_clips_that_see_each_other_are_wrong(monkeypatch: pytest.MonkeyPatch) -> None:
    encode = ViT.encode_packed

    def mixed(self: ViT, clips: list[Tensor]) -> object:
        return encode(self, [clip + clips[0].mean() for clip in clips])

    monkeypatch.setattr(ViT, "encode_packed", mixed)
    assert not next(kernels.packed()).right
