"""Sources that are no video files: .npy clips and folders of frames."""

import numpy as np
import pytest
from PIL import Image

from pvvae.data.prepare.layouts.find import find_any
from pvvae.data.prepare.layouts.folder_names import frame_folder_note
from pvvae.data.prepare.pack import pack
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.shards.sizes import require_size
from pvvae.data.video.video import write_video
from pvvae.errors import ConfigError

CLIP = np.random.default_rng(0).integers(0, 256, (10, 16, 24, 3), np.uint8)


@pytest.fixture
def source(tmp_path):
    (tmp_path / "in").mkdir()
    return tmp_path / "in"


def packed(place, out, **more):
    pack(place, out, **{"frames": 5, "short_side": 16, "shards": 1} | more)
    index = ShardIndex.open(out)
    clips = [read_clip(index, i, frames=index.sample(i).frames) for i in range(len(index))]
    return np.concatenate(clips)


@pytest.mark.parametrize("order", ["C", "F"])
@pytest.mark.parametrize("more", [{}, {"store": "file"}, {"store": "file", "check": "headers"}])
def test_an_array_is_packed_bit_for_bit(order, more, source, tmp_path):
    np.save(source / "clip.npy", np.asarray(CLIP, order=order))
    assert np.array_equal(packed(source, tmp_path / "out", **more), CLIP)


@pytest.mark.parametrize("store", ["frames", "file"])
def test_a_table_names_parts_of_an_array(store, source, tmp_path):
    np.save(source / "clip.npy", CLIP)
    (source / "parts.csv").write_text("path,start_frame,end_frame\nclip,0,5\nclip.npy,4,9\n")
    found = packed(source / "parts.csv", tmp_path / "out", store=store)
    assert np.array_equal(found, np.concatenate([CLIP[:5], CLIP[4:9]]))


def test_arrays_that_accompany_videos_are_counted_and_not_packed(source):
    write_video(source / "a.mp4", CLIP, fps=25)
    np.save(source / "a.npy", CLIP)
    np.save(source / "b.npy", CLIP)
    np.save(source / "actions.npy", np.zeros((10, 7)))
    found = find_any(source)
    assert [one.name for one in found.sources] == ["a.mp4", "b.npy"]
    assert found.notes[0].startswith("passed over 2: 1 .npy beside a video")


@pytest.mark.parametrize("array", [CLIP / 255, CLIP.transpose(0, 3, 1, 2), CLIP[..., 0]])
def test_another_type_or_shape_is_named(array, source, tmp_path):
    np.save(source / "clip.npy", array)
    with pytest.raises(ConfigError, match=rf"clip.npy: a clip is uint8 .* got {array.dtype} \(10"):
        packed(source, tmp_path / "out")


def test_frames_packed_as_images_get_the_advice_and_it_works(source, tmp_path):
    for i, frame in enumerate(CLIP):
        Image.fromarray(frame).save(source / f"{i}.png")
    assert "--frame-folders" in str(pack(source, tmp_path / "images", short_side=16, shards=1))
    with pytest.raises(ConfigError, match="--frame-folders") as refusal:
        require_size(ShardIndex.open(tmp_path / "images"), frames=5, height=16, width=16)
    assert "--only videos" not in str(refusal.value)
    assert np.array_equal(packed(source, tmp_path / "out", frame_folders=True), CLIP)
    with pytest.raises(ConfigError, match="folder of frames, not a file; use --store frames"):
        packed(source, tmp_path / "files", frame_folders=True, store="file")


@pytest.mark.parametrize(
    ("names", "are_frames"),
    [
        ([f"run2/cam0_{i:05d}_rgb.jpg" for i in (0, 5, 10, 15, 20, 25, 35, 40)], True),
        ([f"rgb/{1305031102.1753 + i / 30:.6f}.png" for i in range(9)], True),
        ([f"n01/n01_{i}.JPEG" for i in (18, 36, 37, 44, 105, 141, 188, 297)], False),
        ([f"class{i}/{i}.png" for i in range(9)], False),
    ],
)
def test_counters_and_timestamps_are_told_from_ids(names, are_frames):
    assert bool(frame_folder_note(names)) == are_frames
