"""The loader's cost follows from the stored clips."""

from dataclasses import replace

import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.plan.loader import StoredClips, clip_seconds, stored_clips
from tests.pvvae.plan.stages import config_of


def test_larger_stored_clips_cost_their_decoding_and_scaling():
    data = config_of("vit/predictive.yaml", "data.train=nowhere", "data.resize=pillow").data
    stored, (small, large) = stored_clips(data), data.buckets
    assert stored == StoredClips(height=512, width=910, key_every=8, fast_decode=True)
    decoding = (17 + 3.5) * 512 * 910 / 53e6
    assert clip_seconds(large, stored, data) == pytest.approx(decoding)
    assert clip_seconds(small, stored, data) == pytest.approx(decoding + 17 * 512 * 512 / 35e6)
    assert clip_seconds(
        small, stored, replace(data, resize="swscale"), planar=False
    ) == pytest.approx(decoding)
    image = replace(large, frames=1)
    assert clip_seconds(image, stored, data) == pytest.approx(decoding * 4.5 / 20.5)


def test_the_stored_size_is_read_from_the_shards(shards):
    data = config_of("vit/predictive.yaml", f"data.train={shards}/train").data
    assert stored_clips(data) == StoredClips(height=48, width=48, key_every=1)


@pytest.mark.parametrize(("frames", "every"), [(17, 8), (34, 8), (300, 250), (40, 1000)])
def test_a_clip_is_decoded_from_the_key_frame_before_each_possible_start(frames, every):
    data = config_of("vit/predictive.yaml", "data.train=nowhere").data
    stored = StoredClips(height=512, width=910, key_every=every, frames=frames)
    decoded = [17 + start % every for start in range(frames - 16)]
    expected = sum(decoded) / len(decoded) * 512 * 910 / 65e6
    assert clip_seconds(data.buckets[1], stored, data) == pytest.approx(expected)


def test_only_crops_that_can_be_cut_from_planes_are_planned_as_cheaper():
    data = config_of("vit/predictive.yaml", "data.train=nowhere").data
    stored, (small, large) = stored_clips(data), data.buckets
    decoding = (17 + 3.5) * 512 * 910 / 110e6
    assert clip_seconds(large, stored, data) == pytest.approx(decoding)
    assert clip_seconds(small, stored, data) == pytest.approx(decoding + 17 * 512 * 512 / 300e6)
    with_pillow = clip_seconds(small, stored, data, planar=False)
    assert clip_seconds(small, stored, replace(data, min_scale=0.5)) == with_pillow


@pytest.mark.parametrize("fast", [False, True])
def test_the_encoding_is_read_from_the_shards(fast, tmp_path):
    write_video(tmp_path / "a.mp4", np.zeros((17, 32, 32, 3), np.uint8), fps=25)
    pack(tmp_path / "a.mp4", tmp_path / "out", short_side=32, store="video", fast_decode=fast)
    data = config_of("vit/predictive.yaml", f"data.train={tmp_path}/out").data
    assert stored_clips(data).fast_decode == fast
