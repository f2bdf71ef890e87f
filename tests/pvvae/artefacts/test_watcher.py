"""Artefacts of two levels, planted in real video on top of blur and noise, get their own names."""

import tracemalloc

import cv2
import numpy as np
import pytest

from pvvae.artefacts.watcher import ArtefactWatcher, watched
from pvvae.metrics.periodicity import as_logged, cheap_measures
from tools.plant_artefacts import HARMLESS, outcome, over_time, to_bytes, trials, with_codec_blocks

T, Y, X, C = np.ogrid[:17, :50, :70, :3]
SIGNS = np.random.default_rng(1).choice([-1, 1], (50, 70))
PLANTED = {
    "thin columns": (X % 16 == 5, ("grid", 16, 0, 0)),
    "dark rows": (-1 * (Y % 7 == 0), ("grid", 0, 7, 0)),
    "bars": (np.where(X % 8 < 4, 1, -1), ("grid", 8, 0, 0)),
    "sinusoid in blue": (np.sin(2 * np.pi * X / 5.5) * (C == 2), ("grid", 5.5, 0, 0)),
    "grid": ((X % 8 == 0) | (Y % 8 == 0), ("grid", 8, 8, 0)),
    "patches": (SIGNS[Y % 8, X % 8], ("grid", 8, 8, 0)),
    "diagonal": (np.sin(2 * np.pi * (X + Y) / 6), ("grid", 6, 6, 0)),
    "pixels": ((-1) ** (X + Y), ("checkerboard", 2, 2, 0)),
    "alternating chroma": ((-1) ** (X // 4 + Y // 4 + T) * (1 - C), ("checkerboard", 8, 8, 0)),
    "patchy pixels": ((-1) ** (X + Y) * SIGNS[Y // 8, X // 8], ("checkerboard", 2, 2, 0)),
    "blocks": (SIGNS[Y // 8, X // 8], ("blocks", 8, 8, 0)),
    "alternating frames": ((-1) ** T, ("flicker", 0, 0, 2)),
    "dark third of four": (-1 * (T % 4 == 3), ("flicker", 0, 0, 4)),
    "green eighth": ((T % 8 == 0) * (C == 1), ("flicker", 0, 0, 8)),
    "noisy second of four": ((T % 4 == 2) * SIGNS[(Y + T) % 50, X], ("flicker", 0, 0, 4)),
    "red first frame": ((T == 0) * (C == 0), ("first_frame", 0, 0, 0)),
    "brighter right half": (np.where(X < 40, -1, 1), ("tile_seam", 0, 0, 0)),
    "brighter second half": (np.where(T < 9, -1, 1), ("chunk_seam", 0, 0, 0)),
}


def names(result):
    return [finding.identity for finding in result.findings]


@pytest.mark.parametrize("name", PLANTED)
def test_a_planted_artefact_is_named_with_its_period_and_nothing_else_is(name, clip, blurred):
    change, identity = PLANTED[name]
    assert names(watched(clip, to_bytes(blurred + 2.0 * change)).result()) == [identity]


def test_blur_and_noise_raise_no_alarm(clip):
    draws = np.random.default_rng(0)
    for degrade in HARMLESS.values():
        assert (
            not watched(clip, to_bytes(degrade(clip.astype(np.float32), draws))).result().findings
        )


def test_what_the_source_has_and_the_reconstruction_lacks_is_no_artefact(clip):
    x = clip.astype(np.float32)
    pulsing = x + 4 * (T % 2)
    for source, recon in (
        (with_codec_blocks(x, np.random.default_rng(0)), x),
        (x + 4 * (X % 8 == 0), x),
        (x + 3 * (-1) ** (X + Y), x),
        (pulsing, over_time(pulsing, None)),
    ):
        assert names(watched(to_bytes(source), to_bytes(recon)).result()) == []


def test_sizes_are_in_levels_and_stand_beside_the_sources(clip):
    bars = (-1.0) ** (X // 2)
    result = watched(to_bytes(clip + 3 * bars), to_bytes(clip + 5 * bars)).result()
    (found,) = result.findings
    assert (found.size, found.source) == pytest.approx((2, 3), abs=0.5)
    flicker = watched(clip, to_bytes(clip - 2.0 * (T % 4 == 3))).result()
    assert flicker.values["flicker"] == pytest.approx(2, abs=0.05)
    assert "frames 3, 7 and so on are 2.0 levels darker" in flicker.findings[0].sentence()


def test_the_tools_seeded_trials_are_mostly_right(clip):
    outcomes = [outcome(*trial[2:]) for trial in trials(clip, np.random.default_rng(0))]
    assert len(outcomes) == 24 and outcomes.count("right") >= 22 and "alarm" not in outcomes


def test_a_seam_that_is_blended_is_found_where_the_tiles_are_known(clip, blurred):
    def found(recon):
        watcher = ArtefactWatcher(cell=2, tile_columns=[(0, 42), (30, 70)])
        watcher.add(clip, to_bytes(recon))
        return watcher.result()

    result = found(blurred + np.clip((X - 36) / 3, -2, 2))
    assert names(result) == [("tile_seam", 0, 0, 0)]
    assert result.values["tile_seam"] == pytest.approx(4, abs=0.6)
    assert names(found(blurred)) == []


def test_independent_chunks_keep_the_phase_of_flicker_and_show_their_seams(clip, blurred):
    def found(offsets):
        watcher = ArtefactWatcher(independent_chunks=True)
        for number, offset in enumerate(offsets):
            order = slice(None, None, (-1) ** number)  # there and back, so that there is no cut
            recon = blurred[order] + 2.0 * (T % 4 == 2) + offset
            watcher.add(clip[order], to_bytes(recon), new_chunk=True)
        return names(watcher.result())

    assert found([0, 0, 0]) == [("flicker", 0, 0, 4)]
    assert ("chunk_seam", 0, 0, 0) in found([-2, 2, -2])


def test_a_stream_needs_no_more_memory_and_equals_the_whole_clip(clip, blurred):
    recon, watcher = to_bytes(blurred + 2 * (X % 8 == 0)), ArtefactWatcher()
    for i in range(len(clip)):
        watcher.add(clip[i : i + 1], recon[i : i + 1])
    assert watcher.result() == watched(clip, recon).result()
    tracemalloc.start()
    sizes = []
    for _ in range(20):
        watcher.add(clip, recon)
        sizes.append(tracemalloc.get_traced_memory()[0])
    tracemalloc.stop()
    assert sizes[-1] - sizes[9] < 10 * clip.nbytes / 4


@pytest.mark.parametrize(
    "shape", [(1, 1, 1), (1, 16, 16), (2, 17, 19), (3, 8, 70), (5, 16, 70), (6, 50, 16), (9, 4, 4)]
)
def test_short_and_small_clips_are_checked_for_what_they_can_show(shape, clip, blurred):
    part = tuple(slice(side) for side in shape)
    result = watched(clip[part], to_bytes(blurred[part])).result()
    assert ("grid" in result.checked) == (min(shape[1:]) >= 16)
    assert ("flicker" in result.checked) == (shape[0] > 4)
    assert np.isfinite(list(result.values.values())).all()


def test_frames_of_another_size_are_refused(clip):
    with pytest.raises(ValueError, match="of one size"):
        watched(clip, clip).add(clip[:, :20], clip[:, :20])


def test_the_cheap_measures_read_planted_sizes(clip):
    source = np.clip(clip, 10, 245)
    recon = to_bytes(source + 2.0 * SIGNS[Y % 8, X % 8] + 3 * (T % 4 == 1) - 4 * (T == 0))
    values = as_logged(cheap_measures(source, recon, group=4, cell=8))
    assert values["cell_pattern"] == pytest.approx(2, abs=0.1)
    assert values["flicker"] == pytest.approx(3, abs=0.01)
    assert values["first_frame_shift"] == pytest.approx(4, abs=0.01)
    assert list(cheap_measures(source[:1], recon[:1], group=4, cell=8)) == ["cell_pattern"]


@pytest.mark.parametrize(("rows", "columns", "level"), [(7, 0, 0), (0, 13, 16), (5, 9, 3)])
def test_the_edge_of_a_bar_is_no_seam_but_one_between_the_bars_is(rows, columns, level, clip):
    bars = ((0, 0), (rows, rows), (columns, columns), (0, 0))
    is_bar = np.pad(np.zeros(clip.shape), bars, constant_values=1)
    noise = np.random.default_rng(0).normal(level, 1, is_bar.shape)
    source = to_bytes(np.pad(clip, bars) + is_bar * noise)
    recon = np.stack([cv2.GaussianBlur(frame, (0, 0), 1.0) for frame in source]) + 4 * is_bar
    assert not watched(source, to_bytes(recon)).result().findings
    recon[:, :, 48:] += 4
    for tiles in ((), ((0, 48), (48, source.shape[2]))):
        watcher = ArtefactWatcher(tile_columns=tiles)
        watcher.add(source, to_bytes(recon))
        (found,) = watcher.result().findings
        assert found.what.endswith("levels runs along column 48")


@pytest.mark.parametrize("light", [T > 0, T > 2, T == 0, np.minimum(0.5 + T, 1), T / 16])
def test_less_contrast_at_a_cut_or_fade_is_no_shift_of_the_first_frame(light, clip):
    source = to_bytes(1.0 * clip * light)
    for recon in (0.96 * source + 3, 0.8 * source + 25):
        assert not watched(source, to_bytes(recon)).over_time().findings
    tinted = to_bytes(0.96 * source + 3 + 12 * (T == 0) * (C == 0))
    assert names(watched(source, tinted).over_time()) == [("first_frame", 0, 0, 0)]
