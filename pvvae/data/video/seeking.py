"""Frames from the middle of a video, decoded from the key frame before them and no further."""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, chain, islice, pairwise
from pathlib import Path
from typing import Any, NamedTuple

import av
import numpy as np
from numpy.typing import NDArray

from pvvae.data.video.decoding import (
    DamagedError,
    counts_frames,
    decoded,
    from_first_key,
    has_leading,
    listed_packets,
    opened,
)

ONE_EACH = ("h264", "hevc", "vp9", "av1")
"""Codecs of Matroska and WebM whose every packet is one frame. VP8 has some that are not shown."""
NO_PICTURE = 19
"""The size in bytes up to which an MPEG-4 packet may hold no frame (FFmpeg's MAX_NVOP_SIZE). DivX
and Xvid write one for a dropped frame or one packed with the previous, as in UCF101 and HMDB51."""


class _Coded(NamedTuple):
    """A packet's metadata without its data, which saves memory: a film has 200,000 packets."""

    pts: int | None
    is_keyframe: bool
    is_discard: bool
    is_corrupt: bool
    size: int
    stream: Any


Keep = Callable[[Any, int], Any]
"""A callback that maps each wanted frame and its index, once decoded, to the value to keep."""


def whole_frame(frame: Any, place: int) -> Any:
    """Keep the frame itself."""
    return frame


def first_frames(
    container: Any, stream: Any, wanted: Sequence[int], *, source: bytes, keep: Keep = whole_frame
) -> list[Any] | None:
    """Decode the frames numbered ``wanted`` from the video's start; None if it is too short."""
    places = {number: place for place, number in enumerate(wanted)}
    frames = enumerate(islice(decoded(container, stream, source), wanted[-1] + 1))
    found = [keep(frame, places[number]) for number, frame in frames if number in places]
    return found if len(found) == len(wanted) else None


def lists_frames(container: Any, stream: Any) -> bool:
    """Whether the file has a list of all its frames, in coded order, as an MP4 has."""
    return counts_frames(container) and len(stream.index_entries) == stream.frames


def near_frames(
    container: Any, stream: Any, wanted: Sequence[int], *, keep: Keep = whole_frame
) -> list[Any] | None:
    """Like :func:`sought`, but seeks by the MP4's frame index, and reads only what is needed.

    What is coded before a key frame is shown before it, so that its place in the list is its
    number, as long as nothing is hidden and no frame is coded after a key frame and shown before
    it. None where that does not hold.
    """
    listed = stream.index_entries[: wanted[0] + 1]
    keys = [number for number, entry in enumerate(listed) if entry.is_keyframe]
    opening = list(islice(container.demux(stream), 2))
    if not keys or any(entry.is_discard or not entry.size for entry in listed):
        return None
    if _shown(opening) is None:
        return None
    key, offset = keys[-1], opening[0].pts - opening[0].dts
    container.seek(listed[key].timestamp + offset, stream=stream)
    packets = _until_shown(container.demux(stream), wanted[-1] - key)
    shown = _shown(packets)
    if shown is None or len(shown) <= wanted[-1] - key or packets[0].dts != listed[key].timestamp:
        return None
    return _decoded(packets, [shown[frame - key] for frame in wanted], keep)


def _until_shown(packets: Iterable[Any], last: int) -> list[Any]:
    """Read packets until no later one can be displayed before frame ``last``, counted from 0."""
    found: list[Any] = []
    for packet in packets:
        if not packet.size or packet.pts is None or packet.dts is None:
            break
        found.append(packet)
        # No frame is shown before its time of decoding, which increases. One packet more tells
        # whether that is true (_is_doubtful).
        if len(found) > last and packet.dts > sorted(packet.pts for packet in found)[last]:
            break
    return found


def sought(
    container: Any, stream: Any, wanted: Sequence[int], *, keep: Keep = whole_frame
) -> list[Any] | None:
    """Decode the frames numbered ``wanted`` from the preceding key frame, as a full decode would.

    None if the caller must decode from the beginning instead: the timestamps are unusable
    (:func:`_shown`), a wanted frame is missing or damaged, or frames come out of timestamp order.
    """
    packets = list(_packets(container, stream))
    shown = _shown(packets)
    if shown is None or len(shown) <= wanted[-1]:
        return None
    return _decoded(packets, [shown[frame] for frame in wanted], keep)


def frames_from(
    container: Any, stream: Any, source: Path | str | bytes, number: int
) -> Iterator[Any] | None:
    """Iterate from frame ``number`` on by seeking; the frames equal those of a full decode.

    None if the timestamps cannot identify them, or their key frame cannot be reached.
    """
    if not number:
        return decoded(container, stream, source)
    try:
        packets = _coded(container, stream)
        shown = _shown(packets)
        if shown is None or len(shown) <= number or _is_doubtful(stream.codec_context, packets):
            return None
        time = shown[number]
        keys = [p.pts for p in packets if p.is_keyframe and p.pts is not None and p.pts <= time]
        if not keys:
            return None
        key = keys[-1]
        container.seek(key, stream=stream)
        if next(container.demux(stream)).pts != key:
            return None
        container.seek(key, stream=stream)  # that packet was taken
        coming = decoded(container, stream, source, before=bisect_left(shown, key))
        frames = (frame for frame in coming if frame.pts is not None and frame.pts >= time)
        first = next(frames, None)
    except DamagedError, av.FFmpegError:  # no way there, or the key frame needs what is before it
        return None
    return chain([first], frames) if first is not None and first.pts == time else None


def frame_times(
    source: Path | str | bytes, *, name: str | None = None
) -> NDArray[np.float64] | None:
    """Seconds at which each frame is shown, without decoding any; None if the file does not say.

    Raises:
        ConfigError: if it is no video.
    """
    with opened(source, name) as (container, stream):
        shown = _shown(_coded(container, stream))
        return None if shown is None else np.array(shown) * float(stream.time_base)


def key_every(source: Path | str | bytes, *, name: str | None = None) -> int:
    """The video's longest key frame interval in frames, found without decoding.

    Raises:
        ConfigError: if it is no video.
    """
    with opened(source, name) as (container, stream):
        if lists_frames(container, stream):
            return _longest_group(stream.index_entries)
        return _longest_group(packet for packet in container.demux(stream) if packet.size)


def told_frames(container: Any, stream: Any) -> tuple[int, int] | None:
    """The number of frames and the longest key frame interval, found without decoding.

    None where only decoding can tell: an MP4 that has no list of its frames, or was cut so that its
    first ones may not come, and other formats than MP4, Matroska and WebM.
    """
    if lists_frames(container, stream):
        if not stream.frames or has_leading(container, stream):
            return None
        return listed_packets(stream), _longest_group(stream.index_entries)
    codec = stream.codec_context.codec.canonical_name
    if "matroska" not in container.format.name or codec not in ONE_EACH:
        return None
    packets = _coded(container, stream)
    shown = _shown(packets)
    return None if shown is None else (len(shown), _longest_group(packets))


def _longest_group(coded: Iterable[Any]) -> int:
    """The longest key frame interval (GOP) in frames, given packets in coded order."""
    longest = length = 0
    for frame in coded:
        length = 1 if frame.is_keyframe else length + 1
        longest = max(longest, length)
    return longest


def _packets(container: Any, stream: Any) -> Iterator[Any]:
    """The packets that decoding uses.

    MP4 and AVI keep those before the first key frame, and are then read from the start: one counts
    them in its list, and the other has no times that tell which later frames need them.
    """
    packets = (packet for packet in container.demux(stream) if packet.size)
    keeps_all = counts_frames(container) or container.format.name == "avi"
    return packets if keeps_all else from_first_key(packets)[1]


def _coded(container: Any, stream: Any) -> list[_Coded]:
    """All packets of a stream, in coded order."""
    packets = _packets(container, stream)
    return [
        _Coded(p.pts, p.is_keyframe, p.is_discard, p.is_corrupt, p.size, p.stream) for p in packets
    ]


def _shown(packets: Sequence[Any]) -> list[int] | None:
    """The sorted presentation timestamps of the visible frames, in the stream's time base.

    None if a packet has no time of its own, may hold no frame or is damaged, or frames are shown
    before the first coded one, which may refer to what a cut took away.
    """
    times = sorted(packet.pts for packet in packets if packet.pts is not None)
    if (
        not packets
        or len(times) < len(packets)
        or any(later == now for now, later in pairwise(times))
        or any(packet.is_corrupt or _may_be_empty(packet) for packet in packets)
        or packets[0].pts != times[0]
        or not packets[0].is_keyframe
        or _clock_restarts(packets)
    ):
        return None
    hidden = {packet.pts for packet in packets if packet.is_discard}
    return [time for time in times if time not in hidden]


def _clock_restarts(packets: Sequence[Any]) -> bool:
    """Whether time jumps back at a key frame, as where recordings were joined."""
    if not packets[0].stream.container.format.name.startswith("mpeg"):
        return False  # only MPEG streams can be joined by appending their bytes
    latest = accumulate((packet.pts for packet in packets), max)
    return any(p.is_keyframe and p.pts < time for p, time in zip(packets, latest, strict=True))


def _may_be_empty(packet: Any) -> bool:
    """Whether a packet may hold no frame; then packets cannot be counted for frames."""
    return bool(packet.size <= NO_PICTURE and packet.stream.codec_context.name == "mpeg4")


def _decoded(packets: Sequence[Any], wanted: Sequence[int], keep: Keep) -> list[Any] | None:
    """Decode the frames with the timestamps ``wanted``, in order; None if one fails."""
    keys = [i for i, packet in enumerate(packets) if packet.is_keyframe and packet.pts <= wanted[0]]
    if not keys:
        return None
    first, found = packets[keys[-1]], {}
    context = first.stream.codec_context
    # What is coded after a key frame and shown before it refers to what is passed over here.
    following = [packet for packet in packets[keys[-1] :] if packet.pts >= first.pts]
    doubtful = _is_doubtful(context, following)
    due = (packet.pts for packet in following if not packet.is_discard)
    for packet in (*following, None):
        if context.name == "h264" and not doubtful:  # says of each frame if others refer to it
            passed = packet is not None and packet.pts not in wanted
            context.skip_frame = "NONREF" if passed else "DEFAULT"
        try:
            frames = context.decode(packet)
        except av.FFmpegError:
            return None
        for frame in frames:
            if doubtful and frame.pts != next(due, None):
                return None
            if frame.pts in wanted and not frame.is_corrupt:
                found[frame.pts] = keep(frame, wanted.index(frame.pts))
        if len(found) == len(wanted):
            return [found[time] for time in wanted]
    return None


def _is_doubtful(context: Any, packets: Sequence[Any]) -> bool:
    """Whether frames may be shown in another order than their times say.

    Some programs store decoding times as presentation times. These then increase in coded order,
    although the codec reorders the frames.
    """
    return bool(context.has_b_frames) and all(
        now.pts < later.pts for now, later in pairwise(packets)
    )


# --- Which frames are shown at which moments, where a video's own rate varies

EVEN = 0.002
"""The tolerance in seconds for timestamps to count as a constant frame rate. Ours: containers round
times, Matroska to a thousandth, old QuickTime to a 600th."""


def uneven_times(
    source: Path | str | bytes, *, name: str | None = None
) -> NDArray[np.float64] | None:
    """The frame times in seconds of a variable-rate video; None if constant or unknown.

    A file with a frame index is read in full only if that index shows a variable rate.

    Raises:
        ConfigError: if it is no video.
    """
    with opened(source, name) as (container, stream):
        if lists_frames(container, stream):
            coded = np.array([entry.timestamp for entry in stream.index_entries])
            if _is_even(coded * float(stream.time_base)):
                return None
    times = frame_times(source, name=name)
    return None if times is None or _is_even(times) else times


def _is_even(times: NDArray[np.float64]) -> bool:
    """Whether timestamps are evenly spaced, apart from rounding."""
    if not len(times):
        return True
    return bool(np.abs(times - np.linspace(times[0], times[-1], len(times))).max() <= EVEN)


def nearest(times: NDArray[np.float64], moments: NDArray[np.float64]) -> NDArray[np.int64]:
    """Number of the frame that is shown nearest to each moment, the earlier one of two.

    Args:
        times: the frames' timestamps, in increasing order.
        moments: the target times, in the same unit.
    """
    later = np.searchsorted(times, moments).clip(0, len(times) - 1)
    earlier = np.maximum(later - 1, 0)
    return np.where(moments - times[earlier] <= times[later] - moments, earlier, later)


def evenly(times: NDArray[np.float64], rate: float) -> NDArray[np.int64]:
    """The frame indices that resample a video to a constant rate, from its first frame on.

    The nearest frame in time is taken, so a frame that is displayed for long is repeated.

    Args:
        times: seconds at which each frame is shown, increasing; there may be none.
        rate: frames a second.
    """
    if not len(times):
        return np.zeros(0, np.int64)
    steps = int((times[-1] - times[0]) * rate + 0.5)
    moments = times[0] + np.arange(steps + 1) / rate
    found = nearest(times, moments)
    found[times[found] - moments > 0.5 / rate] -= 1  # what has yet to come is not shown
    return found
