"""The memory of a reconstruction is predicted from one small tile, and cuts are chosen to fit."""

from pathlib import Path

import numpy as np
import pytest
import torch

from pvvae.autoencoder.long_video import Rebuilder
from pvvae.autoencoder.tiling import Tiling, even_tiling, tile_count
from pvvae.plan.reconstruction import Cuts, ReconstructionMemory, measure_round_trip
from pvvae.plan.storages import LiveStorages
from pvvae.pretrained.runs import load_vae

GIB, FULL_HD = 2**30, (1080, 1920)
WHOLE = Cuts(frames=17, tiling=None)


@pytest.mark.parametrize("name", ["box:cnn", "box:vit", "box:lapped_cnn"])
def test_a_small_tile_predicts_the_tensors_of_a_larger_frame(name):
    vae = load_vae(Path(name))
    vae.backbone.look_back(17)
    memory = measure_round_trip(vae, 5, context=17)
    video = np.zeros((21, 64, 96, 3), np.uint8)
    with torch.no_grad(), LiveStorages(vae.parameters()) as live:
        for _ in Rebuilder(vae, frames=5, tiling=None).rebuild(video):
            pass
    assert 0.85 < (memory.fixed + memory.per_pixel * 64 * 96) / live.peak < 1.6


@pytest.mark.parametrize("window", [(24, 24), (32, 64), (96, 96)])
def test_the_keys_and_values_that_windows_copy_are_counted(window):
    vae = load_vae(Path("box:vit"))
    vae.backbone.look_back(5)
    vae.backbone.use_windows(window)
    memory = measure_round_trip(vae, 5, context=5)
    assert vae.backbone.spatial_window == window
    with torch.no_grad(), LiveStorages(vae.parameters()) as live:
        list(Rebuilder(vae, frames=5, tiling=None).rebuild(np.zeros((9, 144, 192, 3), np.uint8)))
    assert 0.9 < (memory.fixed + memory.per_pixel * 144 * 192) / live.peak < 1.3


def test_chunks_shrink_before_tiles_do_and_given_options_are_kept():
    memory = ReconstructionMemory(load_vae(Path("box:cnn")), FULL_HD, context=17)

    def fitted(room: int, *, shorten: bool = True, tile: bool = True) -> Cuts:
        return memory.fitted(WHOLE, room, shorten=shorten, tile=tile)

    whole = memory.needed(WHOLE, 0)
    assert fitted(whole) == WHOLE
    assert fitted(whole - 1) == Cuts(frames=9, tiling=None)
    counts = []
    for room in (4 * GIB, 2 * GIB):
        cuts = fitted(room)
        assert 0.6 * room < memory.needed(cuts, room) <= room
        counts.append(tile_count((1088, 1920), cuts.tiling))
    assert 1 < counts[0] < counts[1]
    assert fitted(2 * GIB, shorten=False).frames == 17
    assert fitted(2 * GIB, tile=False) == Cuts(frames=5, tiling=None)


def test_small_tiles_are_batched():
    memory = ReconstructionMemory(load_vae(Path("box:vit")), FULL_HD, context=17)
    wanted = Cuts(frames=17, tiling=Tiling(size=64, overlap=16))
    found = memory.fitted(wanted, 64 * GIB, shorten=True, tile=True)
    assert (found.frames, found.tiling) == (17, wanted.tiling)
    assert found.batch > 1


@pytest.mark.parametrize("grid", [(1, 2), (2, 3), (5, 9)])
def test_even_tiles_are_the_smallest_for_their_grid(grid):
    tiling = even_tiling((1088, 1920), grid, 64, stride=16)
    assert tile_count((1088, 1920), tiling) == grid[0] * grid[1]
    height, width = tiling.shape
    narrower = Tiling(size=height, width=width - 16, overlap=64)
    assert tile_count((1088, 1920), narrower) > grid[0] * grid[1]
