"""Opening and decoding videos with FFmpeg, restricted to known formats and checked for damage.

Damage is refused where it can be seen: bytes missing at the end, packets or frames that do not
come, packets and frames that FFmpeg marks as corrupt, checksums that do not hold (HEVC's, FFV1's).
A flipped bit that decodes to other pixels without breaking the code cannot be seen: most codecs
have no checksum (docs/data.md has the share, `tools/bitflips.py` measures it).
"""

import io
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from itertools import chain
from pathlib import Path
from types import MappingProxyType
from typing import Any, BinaryIO

import av
from av.stream import Disposition

from pvvae.data.video.conversion import MAX_PIXELS, DisplayError, check_size
from pvvae.errors import ConfigError
from pvvae.files import is_file

# --- Detecting truncated files

_FIRST_BOXES = (b"ftyp", b"moov", b"mdat", b"wide", b"free", b"skip", b"pnot")
"""The box types that can begin an MP4, or a QuickTime file from before ftyp existed."""
_NEEDED_BOXES = (b"ftyp", b"moov", b"mdat", b"moof")
"""The MP4 boxes that frames depend on. Anything else may run past the end of the file without loss,
such as another kind of box, or bytes that some program appended."""
_OPEN_LENGTH = 2**32 - 1  # RIFF's, where a recording was never closed
_SEGMENT = b"\x18\x53\x80\x67"  # Matroska's top-level element (RFC 9559, section 5.1)
_EBML = b"\x1a\x45\xdf\xa3"  # the header before it (RFC 8794, section 11.2)


@contextmanager
def as_file(source: Path | str | bytes | BinaryIO) -> Iterator[BinaryIO]:
    """Yield a path, bytes or file as a binary file at offset 0. An open file is left open."""
    if isinstance(source, bytes):
        yield io.BytesIO(source)
    elif isinstance(source, Path | str):
        with open(source, "rb") as file:
            yield file
    else:
        source.seek(0)
        yield source


def missing_bytes(source: Path | str | bytes | BinaryIO) -> int:
    """Bytes that the container promises beyond the end of the file; 0 if none, or unknown.

    A file that was cut between two packets decodes without an error. MP4, RIFF (AVI) and Matroska
    state their length, so the cut shows. MPEG program and transport streams just look shorter.
    """
    with as_file(source) as file:
        size = file.seek(0, io.SEEK_END)
        file.seek(0)
        return _missing(file, size)


def is_mp4(source: Path | str | bytes | BinaryIO) -> bool:
    """Whether a file begins like an MP4 or a related format, such as QuickTime."""
    with as_file(source) as file:
        return file.read(8)[4:] in _FIRST_BOXES


def _missing(file: BinaryIO, size: int) -> int:
    head = file.read(12)
    if head[:4] == b"RIFF":
        length = int.from_bytes(head[4:8], "little")
        promised = 0 if length == _OPEN_LENGTH else 8 + length
    elif head[:4] == _EBML:
        promised = _end_of_segment(file)
    elif head[4:8] in _FIRST_BOXES:
        promised = _end_of_boxes(file, size)
    else:
        return 0
    return max(promised - size, 0)


def _end_of_boxes(file: BinaryIO, size: int) -> int:
    """End of the last top-level MP4 box that is needed (ISO 14496-12, section 4.2)."""
    at = 0
    while at < size:
        file.seek(at)
        head = file.read(16)
        length = int.from_bytes(head[:4], "big")
        if length == 1:  # a 64-bit length follows
            length = int.from_bytes(head[8:16], "big")
        # 0: the box reaches to the end of the file, whatever that is.
        if length < 8 or (at + length > size and head[4:8] not in _NEEDED_BOXES):
            return at
        at += length
    return at


def _end_of_segment(file: BinaryIO) -> int:
    """End of the Matroska segment; 0 where its length was left open (live recordings)."""
    at = 0
    for _ in range(2):  # the EBML header, then the segment
        file.seek(at)
        kind = file.read(4)
        length, width = _variable_length(file.read(8))
        if length is None:
            return 0
        at += 4 + width + length
        if kind == _SEGMENT:
            return at
    return 0


def _variable_length(data: bytes) -> tuple[int | None, int]:
    """An EBML length and the bytes it takes; None for "unknown" (RFC 8794, section 6)."""
    width = 9 - data[0].bit_length() if data and data[0] else 0
    if not width or len(data) < width:
        return None, 0
    value = int.from_bytes(data[:width], "big") & ((1 << 7 * width) - 1)
    return (None if value == (1 << 7 * width) - 1 else value), width


# --- Opening and decoding

FORMATS = ("mov", "matroska", "avi", "mpeg", "mpegts", "mpegvideo", "asf", "flv", "ogg", "mxf")
"""FFmpeg's names of the containers that are opened, MP4 among "mov" and WebM among "matroska". A
file's content decides which it is, never which other files or addresses are opened: playlists,
scripts and session descriptions (concat, HLS, DASH, SDP) name those, and are not here."""
STRICT = "crccheck+explode"
"""FFmpeg's err_detect: checksums are compared, and a decoder that finds an error stops."""
LENIENT = "crccheck"
"""FFmpeg's err_detect: checksums are compared, and a decoder marks corrupt frames and goes on."""
ANY: Mapping[str, str] = MappingProxyType({})
"""The default for opening a file: no additional FFmpeg options."""
UNDECODED: Mapping[str, str] = MappingProxyType({"codec_whitelist": "none", "probesize": "32"})
"""Options that stop FFmpeg from decoding frames to probe an MP4, whose header is enough. Opening
then takes 0.6 ms instead of 0.6 to 3 ms."""
ALPHA_DECODERS = {"vp8": "libvpx", "vp9": "libvpx-vp9"}
"""FFmpeg's own decoders ignore the alpha plane that WebM stores beside each packet."""
SIZE_HEADERS = {
    **dict.fromkeys(("mpeg1video", "mpeg2video"), re.compile(rb"(?s)\0\0\x01\xb3(...)")),
    "mpeg4": re.compile(rb"(?s)\0\0\x01\x20(.+?)(?:\0\0\x01|\Z)"),
}
"""The bytes that hold width and height: in the sequence header, or the video object layer."""
SLACK = 0.1  # ours: seconds; rounding of a duration in a Matroska header is below a millisecond


class DamagedError(Exception):
    """A video is truncated, corrupt or in an unsupported format."""


def source_name(source: Path | str | bytes | BinaryIO, name: str | None) -> str:
    """The name of a source for error messages."""
    return name or (str(source) if isinstance(source, Path | str) else "video bytes")


@contextmanager
def opened(
    source: Path | str | bytes | BinaryIO, name: str | None, *, options: Mapping[str, str] = ANY
) -> Iterator[tuple[Any, Any]]:
    """Yield the container and its video stream, and turn FFmpeg's errors into one line.

    Args:
        source: a path, the bytes of a file, or a file that is open.
        name: what to call ``source`` in errors, if it is no path.
        options: :data:`UNDECODED` if no frame will be decoded of a file with a header.

    Raises:
        ConfigError: naming the file and the reason, here or in the body.
    """
    where = source_name(source, name)
    if isinstance(source, Path | str) and not is_file(source):
        raise ConfigError(f"{where}: no such file")
    try:
        lost = missing_bytes(source)
        if lost:
            raise DamagedError(f"truncated, {lost} bytes are missing")
        with _container(source, options) as container:
            stream = _video_stream(container)
            check_size(width=stream.cctx.width or 0, height=stream.cctx.height or 0)
            _set_up(stream.codec_context, errors=STRICT)
            yield container, stream
    except (DamagedError, DisplayError, PermissionError) as error:
        raise ConfigError(f"{where}: {error}") from None
    except av.FFmpegError as error:
        raise ConfigError(f"{where}: cannot be decoded ({error.strerror})") from None
    except ConfigError:
        raise
    except (ValueError, ArithmeticError, MemoryError) as error:  # PyAV's, of impossible headers
        raise ConfigError(f"{where}: cannot be decoded ({error})") from None


def _container(source: Path | str | bytes | BinaryIO, more: Mapping[str, str] = ANY) -> Any:
    # With "file:" a colon in a name is a colon, and no name is a protocol.
    file: Any
    if isinstance(source, Path | str):
        file = f"file:{source}"
    else:
        file = io.BytesIO(source) if isinstance(source, bytes) else source
        file.seek(0)  # FFmpeg begins where the file is
    options = {"format_whitelist": ",".join(FORMATS), "protocol_whitelist": "file", **more}
    try:
        return av.open(file, options=options)
    except av.ArgumentError:
        known = ", ".join(FORMATS)
        raise DamagedError(
            f"cannot be decoded (holds none of the formats that are read: {known}); "
            "convert it to MP4"
        ) from None


def _video_stream(container: Any) -> Any:
    """The first video stream that is not cover art."""
    for stream in container.streams.video:
        if stream.disposition & Disposition.attached_pic:
            continue
        if stream.codec_context is None:
            raise DamagedError("cannot be decoded (its codec is not known)")
        return stream
    raise DamagedError("has no video stream")


def _set_up(context: Any, *, errors: str) -> None:
    # Parallelism is across clips (workers), so that 8 workers are not 8 times all cores.
    context.thread_count = 1
    context.options = {"err_detect": errors, "max_pixels": str(MAX_PIXELS)}


class _Decoder:
    """Decodes a stream from its first packet on, strictly where that is possible.

    If the very first picture has an error, the encoder breaks the rules of H.264; this is no
    damage, and players show such files. They are decoded leniently. Decoders of other codecs do not
    mark what they spoil, so that nothing would be noticed any more.
    """

    def __init__(self, stream: Any, source: Path | str | bytes, *, begun: bool) -> None:
        self._context, self._source, self._begun = stream.codec_context, source, begun
        self._coded_size = b""
        if has_side_alpha(stream):
            self._context = av.CodecContext.create(ALPHA_DECODERS[self._context.name], "r")
            _set_up(self._context, errors=STRICT)

    def frames(self, packet: Any) -> list[Any]:
        """Decode a packet, and return the frames that are ready."""
        is_first, self._begun = not self._begun, True
        try:
            return [*self._before_resize(packet), *self._context.decode(packet)]
        except av.FFmpegError:
            if not is_first or self._context.name != "h264":
                raise
        with _container(self._source) as container:  # an open decoder stays as it is
            self._context = _video_stream(container).codec_context
        _set_up(self._context, errors=LENIENT)
        return list(self._context.decode(packet))

    def _before_resize(self, packet: Any) -> list[Any]:
        """The delayed frame that FFmpeg's MPEG-1/2/4 decoders would drop when the size changes."""
        if not packet.is_keyframe or self._context.name not in SIZE_HEADERS:
            return []
        header = SIZE_HEADERS[self._context.name]
        before = self._coded_size
        stream_header = b"" if before else self._context.extradata or b""
        if found := header.search(bytes(packet)) or header.search(stream_header):
            self._coded_size = found[1]
        if before in (b"", self._coded_size):
            return []
        frames = list(self._context.decode(None))
        self._context.flush_buffers()
        return frames


def decoded(
    container: Any, stream: Any, source: Path | str | bytes, *, before: int = 0
) -> Iterator[Any]:
    """Yield a stream's frames, checking for damage. ``before`` counts those that a seek skipped.

    Packets before the first key frame are passed over, as players do. Two other
    kinds of packets promise no frame. Those that the container discards: an edit list hides
    what comes before the first frame to be shown. And those that are shown before the first coded
    one, which refer to what a cut took away; they come if they can be decoded.

    Args:
        container: the open container, from which nothing has been read yet.
        stream: its video stream.
        source: the path or bytes that the container was opened from.

    Raises:
        DamagedError: at the first damaged frame, or at the end if frames are missing.
    """
    decoder = _Decoder(stream, source, begun=before > 0)
    packets = promised = frames = kept = before
    first: int | None = None
    end = 0.0
    skipped, coded = from_first_key(container.demux(stream))
    packets += skipped
    for packet in coded:
        if packet.size:
            first = packet.pts if first is None else first
            packets += not packet.is_discard
            promised += not (packet.is_discard or _leads(packet, first))
        if packet.is_corrupt:
            raise DamagedError(f"damaged at frame {frames}")
        if (before or skipped) and packet.size and _leads(packet, first):
            continue  # refers to what was passed over
        for frame in decoder.frames(packet):
            if frame.is_corrupt and not _leads(frame, first):
                raise DamagedError(f"damaged at frame {frames}")
            if not frame.is_corrupt:
                frames += 1
                kept += not _leads(frame, first)
                end = max(end, frame.time or 0.0)
                yield frame
    # Only these promise a count or a length; others (AVI, MPEG) estimate theirs from the bit rate,
    # or count frames that were never stored.
    if counts_frames(container):
        listed = listed_packets(stream) if stream.frames else packets
        if packets < listed or kept < promised:
            raise DamagedError(f"only {frames} of {max(listed, packets)} frames can be decoded")
    elif "matroska" in container.format.name and len(container.streams) == 1 and container.duration:
        length = container.duration / av.time_base
        if end + 2 / float(stream.average_rate or 25) + SLACK < length:
            raise DamagedError(f"only {end:.2f} of {length:.2f} s can be decoded")


def from_first_key(packets: Iterable[Any]) -> tuple[int, Iterator[Any]]:
    """How many visible packets precede the first key frame, and the packets from it on.

    A stream that marks no key frame is left whole, for the decoder to judge.
    """
    rest, before = iter(packets), list[Any]()
    for packet in rest:
        if packet.size and packet.is_keyframe:
            return sum(bool(p.size) and not p.is_discard for p in before), chain([packet], rest)
        before.append(packet)
    return 0, iter(before)


def has_side_alpha(stream: Any) -> bool:
    """Whether a stream needs one of :data:`ALPHA_DECODERS`."""
    return stream.codec_context.name in ALPHA_DECODERS and any(
        (key.lower(), value) == ("alpha_mode", "1") for key, value in stream.metadata.items()
    )


def counts_frames(container: Any) -> bool:
    """Whether the container's format says how many frames there are (MP4 and its kin)."""
    return "mov" in container.format.name.split(",")


def listed_packets(stream: Any) -> int:
    """Count the packets in an MP4's index that its edit list does not hide."""
    return sum(bool(entry.size) and not entry.is_discard for entry in stream.index_entries)


def has_leading(container: Any, stream: Any) -> bool:
    """Whether frames are shown before the first coded one, so that some may not be decodable."""
    first: int | None = None
    for packet in container.demux(stream):
        if packet.size and first is not None and not packet.is_discard:
            # Leading ones follow their key frame at once in coded order.
            return _leads(packet, first)
        if packet.size and first is None:
            if not packet.is_keyframe:
                return True
            first = packet.pts
    return False


def _leads(shown: Any, first: int | None) -> bool:
    """Whether a packet or frame is shown before the first coded packet."""
    return first is not None and shown.pts is not None and shown.pts < first
