"""Frames from the middle of a video are those that decoding from the beginning gives."""

import io
from fractions import Fraction
from itertools import chain, pairwise
from pathlib import Path

import av
import numpy as np
import pytest

from pvvae.data.video.decoding import opened
from pvvae.data.video.seeking import frame_times, frames_from, key_every, near_frames, sought
from pvvae.data.video.video import read_frames, read_video
from pvvae.errors import ConfigError

FRAMES = 30
SOUGHT = {
    "closed.mp4": ("libx264", {"g": "8", "bf": "3"}),
    "open.mp4": ("libx264", {"g": "8", "bf": "3", "x264-params": "open-gop=1:b-pyramid=2"}),
    "long.mp4": ("libx264", {"g": "250"}),
    "nine.webm": ("libvpx-vp9", {"g": "8", "cpu-used": "8", "deadline": "realtime"}),
    "four.mp4": ("mpeg4", {"g": "5", "bf": "2"}),
}


@pytest.fixture(params=SOUGHT)
def video(request: pytest.FixtureRequest, tmp_path: Path) -> bytes:
    codec, options = SOUGHT[request.param]
    noise = np.random.default_rng(0).integers(0, 255, (8, 8, 3), np.uint8).repeat(6, 0).repeat(8, 1)
    with av.open(str(tmp_path / request.param), "w") as container:
        stream = container.add_stream(codec, rate=25, options=options)
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 48, 64, "yuv420p"
        stream.codec_context.thread_count = 3  # MPEG-4's packet sizes would follow the cores
        for i in range(FRAMES):
            picture = av.VideoFrame.from_ndarray(np.roll(noise, 2 * i, axis=1), format="rgb24")
            container.mux(stream.encode(picture))
        container.mux(stream.encode(None))
    return (tmp_path / request.param).read_bytes()


def test_any_part_is_the_same_as_in_the_whole(video: bytes) -> None:
    whole = read_video(video)
    assert len(whole) == FRAMES
    for start, frames, stride in ((1, 2, 1), (7, 3, 1), (8, 5, 2), (9, 1, 1), (20, 10, 1)):
        wanted = range(start, start + frames * stride, stride)
        with opened(video, None) as (container, stream):
            assert sought(container, stream, wanted) is not None
        assert np.array_equal(read_frames(video, wanted), whole[list(wanted)])
    assert np.array_equal(read_frames(video, [3, 4, 9]), whole[[3, 4, 9]])


def test_all_that_follows_a_frame_is_the_same_as_in_the_whole(video: bytes) -> None:
    whole = read_video(video)
    for start in (1, 8, 13, 16, 29):
        with opened(video, None) as (container, stream):
            assert frames_from(container, stream, video, start) is not None
        assert np.array_equal(read_video(video, start=start), whole[start:])
    with opened(video, None) as (container, stream):
        assert frames_from(container, stream, video, 30) is None


@pytest.mark.parametrize("video", ["closed.mp4", "open.mp4"], indirect=True)
def test_what_lies_before_the_key_frame_is_not_decoded(video: bytes) -> None:
    with opened(video, None) as (_, stream):
        second = stream.index_entries[1]
        start, size = second.pos, second.size  # the entry is freed with the container
    broken = video[:start] + bytes(size) + video[start + size :]
    with pytest.raises(ConfigError):
        read_video(broken)
    assert np.array_equal(read_video(broken, start=17), read_video(video)[17:])


def test_the_distance_of_key_frames_is_known_without_decoding(video: bytes) -> None:
    with opened(video, None) as (container, stream):
        packets = [packet for packet in container.demux(stream) if packet.size]
    keys = [i for i, packet in enumerate(packets) if packet.is_keyframe]
    apart = [later - now for now, later in pairwise([*keys, len(packets)])]
    assert key_every(video) == max(apart) > 1


def test_frames_that_are_not_there_are_not_found(video: bytes) -> None:
    for find in (near_frames, sought):
        with opened(video, None) as (container, stream):
            assert find(container, stream, range(25, 31)) is None


@pytest.mark.parametrize("video", ["closed.mp4", "long.mp4"], indirect=True)
def test_what_lies_behind_is_not_read(video: bytes) -> None:
    with opened(video, None) as (container, stream):
        last = stream.index_entries[-1]
        start, size = last.pos, last.size
    # A last frame that cannot be read: nothing before it needs that.
    cut = video[:start] + bytes(size) + video[start + size :]
    with opened(cut, None) as (container, stream):
        found = near_frames(container, stream, range(9, 14))
    assert found is not None
    with opened(video, None) as (container, stream):
        assert [frame.pts for frame in found] == [
            frame.pts for frame in sought(container, stream, range(9, 14)) or ()
        ]


@pytest.mark.parametrize("video", ["closed.mp4", "long.mp4"], indirect=True)
def test_frames_whose_times_say_when_they_are_decoded_come_in_the_order_of_showing(
    video: bytes,
) -> None:
    file = io.BytesIO()
    with av.open(io.BytesIO(video)) as source, av.open(file, "w", format="mp4") as odd:
        stream = source.streams.video[0]
        copy = odd.add_stream_from_template(stream)
        for number, packet in enumerate(p for p in source.demux(stream) if p.size):
            packet.pts = packet.dts = number * 512
            packet.stream = copy
            odd.mux(packet)
    whole = read_video(file.getvalue())
    assert np.array_equal(whole, read_video(video))
    for wanted in ([1], [2], [9], range(3, 8), range(20, 25)):
        assert np.array_equal(read_frames(file.getvalue(), wanted), whole[list(wanted)])


def test_times_come_without_decoding(video: bytes) -> None:
    found = frame_times(video)
    assert found is not None
    assert found - found[0] == pytest.approx(np.arange(FRAMES) / 25, abs=1e-3)


def packed(*, groups: int) -> bytes:
    """MPEG-4 in AVI as DivX and Xvid write it, and as many files of UCF101 are.

    Of every three frames, two lie in one packet, and the third packet has none.
    """
    picture, note, none = b"\0\0\1\xb6", b"\0\0\1\xb2DivX503b1393p", b"\0\0\1\xb6\x50\x4f"
    file = io.BytesIO()
    with av.open(file, "w", format="avi") as container:
        stream = container.add_stream("mpeg4", rate=25, options={"g": "9", "bf": "2", "qmax": "2"})
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = 64, 64, "yuv420p"
        greys = (np.full((64, 64, 3), 7 * i, np.uint8) for i in range(1 + 3 * groups))
        frames = [av.VideoFrame.from_ndarray(grey, format="rgb24") for grey in greys]
        coded = [packet for frame in (*frames, None) for packet in stream.encode(frame)]
        data = [bytes(p).replace(picture, note * p.is_keyframe + picture, 1) for p in coded]
        ahead = zip(data[1::3], data[2::3], data[3::3], strict=True)
        packets = chain(data[:1], *([one + two, three, none] for one, two, three in ahead))
        for i, content in enumerate(packets):
            packet = av.Packet(content)
            packet.stream, packet.time_base, packet.pts, packet.dts = stream, Fraction(1, 25), i, i
            packet.is_keyframe = note in content
            container.mux(packet)
    return file.getvalue()


def test_frames_that_share_a_packet_come_in_the_order_of_showing() -> None:
    video = packed(groups=10)
    whole = read_video(video)
    assert np.abs(whole.mean(axis=(1, 2, 3)) - np.arange(0, 211, 7)).max() < 2
    for start in range(1, 20):
        assert np.array_equal(read_frames(video, range(start, start + 5)), whole[start : start + 5])
        assert np.array_equal(read_video(video, start=start), whole[start:])
