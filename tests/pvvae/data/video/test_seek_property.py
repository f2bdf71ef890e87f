"""Reading from any frame gives the pixels of reading from the start, for randomly drawn videos."""

import io
import random
from fractions import Fraction

import av
import numpy as np
import pytest

from pvvae.data.prepare.pack import pack
from pvvae.data.video.seeking import frame_times
from pvvae.data.video.timeline import read_listing
from pvvae.data.video.video import probe, read_frames, read_video

CONTAINERS = {
    "libx264": ("mp4", "matroska", "mpegts", "avi", "flv"),
    "libx265": ("mp4", "matroska", "mpegts"),
    "mpeg2video": ("mpegts", "mpeg", "matroska"),
    "mpeg4": ("avi", "mp4"),
    "libvpx-vp9": ("webm", "mp4"),
    "libvpx": ("webm",),
}
KINDS = [(codec, container) for codec in CONTAINERS for container in CONTAINERS[codec]]
FRAMES = 30


def encoder_options(codec, oddity, draw):
    gop, b_frames, is_open = draw.choice((5, 8, 12)), draw.choice((0, 1, 3)), draw.randrange(2)
    shape = f"keyint={gop}:bframes={b_frames}:open-gop={is_open}:scenecut=0:repeat-headers=1"
    if codec == "libx264":
        return {"x264-params": shape + ":tff=1" * (oddity == "interlaced")}
    if codec == "libx265":
        return {"x265-params": f"{shape}:log-level=none:pools=none", "preset": "ultrafast"}
    if codec.startswith("libvpx"):
        return {"g": str(gop), "deadline": "realtime"}
    fields = {"flags": "+ildct+ilme"} if oddity == "interlaced" else {}
    return {"g": str(gop), "bf": str(b_frames), **fields}


def encode(context, times, size, options):
    context.height, context.width = size
    context.pix_fmt, context.time_base, context.thread_count = "yuv420p", Fraction(1, 25), 1
    context.options = dict(options)
    picture = np.random.default_rng(0).integers(0, 255, (*size, 3), np.uint8)
    packets = []
    for time in times:
        frame = av.VideoFrame.from_ndarray(np.roll(picture, time, axis=1), format="rgb24")
        frame.pts, frame.time_base = time, Fraction(1, 25)
        packets += context.encode(frame)
    return packets + context.encode(None)


def random_video(codec, container, oddity, draw):
    options, offset = encoder_options(codec, oddity, draw), draw.choice((0, 7, 250))
    times = range(offset, offset + FRAMES)
    change = draw.choice((4, 15)) if oddity == "size change" else FRAMES
    file = io.BytesIO()
    with av.open(file, "w", format=container) as output:
        stream = output.add_stream(codec, rate=25)
        packets = encode(stream.codec_context, times[:change], (64, 96), options)
        if change < FRAMES:
            # x265 corrupts its heap on frames smaller than this.
            packets += encode(av.CodecContext.create(codec, "w"), times[change:], (64, 64), options)
        for packet in packets[draw.randint(1, 3) if oddity == "late key frame" else 0 :]:
            packet.stream = stream
            output.mux(packet)
    return file.getvalue()


@pytest.mark.parametrize("seed", range(2))
@pytest.mark.parametrize("oddity", ["none", "late key frame", "size change", "interlaced"])
@pytest.mark.parametrize(("codec", "container"), KINDS)
def test_a_seek_equals_reading_from_the_start(codec, container, oddity, seed):
    draw = random.Random(f"{codec} {container} {oddity} {seed}")
    video = random_video(codec, container, oddity, draw)
    whole = read_video(video)
    assert whole.shape[1:] == (64, 96, 3)
    assert len(whole) >= 15 if oddity == "late key frame" else len(whole) == FRAMES
    assert probe(video).frames in (None, len(whole))
    if (times := frame_times(video)) is not None:
        assert len(times) == len(whole)
    if (listing := read_listing(video)) is not None:
        assert (listing.frames, listing.height, listing.width) == whole.shape[:3]
    for start in draw.sample(range(len(whole)), 5):
        wanted = list(range(start, len(whole), draw.randint(1, 3)))[:4]
        assert np.array_equal(read_frames(video, wanted), whole[wanted]), wanted
        assert np.array_equal(read_video(video, start=start), whole[start:]), start


def test_a_recording_that_begins_late_is_split_by_the_frames_that_it_has(tmp_path):
    video = random_video("libx265", "mpegts", "late key frame", random.Random(0))
    (tmp_path / "a.ts").write_bytes(video)
    report = pack(tmp_path, tmp_path / "out", frames=5, short_side=32, held_out_fraction=None)
    clips = len(read_video(video)) // 5
    assert [folder.num_clips for folder in report.folders] == [clips - 1, 1]
