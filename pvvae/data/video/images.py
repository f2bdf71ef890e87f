"""Image files of any depth and kind of colour as 8-bit red, green and blue."""

import io
import re
import struct
import warnings
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import av
import numpy as np
from numpy.typing import NDArray
from PIL import Image, ImageOps, UnidentifiedImageError

from pvvae.config.reading import MISTAKES
from pvvae.data.video.corrections import in_srgb, on_white
from pvvae.data.video.decoding import source_name
from pvvae.errors import ConfigError
from pvvae.outages import waited

WIDE = 257
"""The divisor from 16-bit to 8-bit levels: 65535 / 255, which preserves black and white."""
ORIENTATION = 0x0112  # EXIF's tag
_DEPTH = 24
"""The byte offset of a PNG's bit depth: after the signature and the first chunk's length, name,
width and height (PNG specification, section 11.2.1)."""
_COLOURED = 2
"""The bit of the colour type, which follows the depth, that grey images lack."""
_CHANNELS = {"gray16be": 1, "ya16be": 2, "rgb48be": 3, "rgba64be": 4}
"""The number of channels in each 16-bit PNG pixel format, by FFmpeg's name for it."""
_EXACT = ("1", "L", "LA", "P", "PA", "RGB", "RGBA", "CMYK", "YCbCr")
"""Pillow's modes that have 8 bits or fewer; what else it opens would be clipped."""
_BITS, _KIND, _REDUCED = 258, 254, 1
"""TIFF's tags BitsPerSample and NewSubfileType, and the latter's bit of a page that is another one
made smaller (TIFF 6.0, section 8)."""
_ANIMATED = ("PNG", "WEBP", "GIF", "AVIF")
"""Formats in which further frames are an animation. In a phone's JPEG (MPO) they are previews."""
COMMON_IMAGE_SUFFIXES = frozenset((".jpg", ".jpeg", ".png", ".webp", ".bmp"))
RARE_IMAGE_SUFFIXES = frozenset((".tif", ".tiff", ".gif", ".avif"))
"""Beside another file of the same sample, these are previews or depth maps."""
IMAGE_SUFFIXES = COMMON_IMAGE_SUFFIXES | RARE_IMAGE_SUFFIXES
IMAGE_FORMATS = ("JPEG", "PNG", "WEBP", "BMP", "TIFF", "GIF", "AVIF")
"""Pillow's names of the formats that are opened, whatever a file is called: others run programs
(EPS) or have not been looked after for long."""
DAMAGES = (*MISTAKES, RuntimeError, struct.error)
"""Other errors that Pillow raises: RuntimeError for AVIF, and struct.error for truncated files."""
MAX_IMAGE_PIXELS = 2**26
"""The pixel limit. Ours: 61 MP photos fit, and decoding takes under 1 GiB. Pillow's is 179 MP."""


def read_image(
    source: Path | str | bytes, *, name: str | None = None, composite: bool = True
) -> NDArray[np.uint8]:
    """One image (H, W, 3), turned and mirrored as its EXIF says.

    Colours are converted from its ICC profile to sRGB, and transparent pixels are shown on white.
    Without ``composite``, all pixels keep their stored levels.

    Raises:
        ConfigError: naming the file and the reason; for an animation, and for floats too.
    """
    with _opened_image(source, name) as (image, data):
        return _rgb_levels(image, data, composite=composite)


def check_image(source: Path | str | bytes, *, name: str | None = None) -> tuple[int, int]:
    """Height and width, from the header alone: its pixels may be damaged all the same.

    Raises:
        ConfigError: if the file is missing, is no image or is too large.
    """
    with _opened_image(source, name, whole=False) as (image, _):
        return image.height, image.width


def is_animation(path: Path) -> bool:
    """Whether an image file has several frames; False if it cannot be read."""
    try:
        with _opened_image(path, None, whole=False) as (image, _):
            return bool(getattr(image, "is_animated", False))
    except ConfigError:
        return False


def image_size(path: Path) -> tuple[int, int]:
    """The height and width in an image's header, before any EXIF rotation.

    Raises:
        ConfigError: as for :func:`check_image`.
    """
    return check_image(path)


@contextmanager
def _opened_image(
    source: Path | str | bytes, name: str | None, *, whole: bool = True
) -> Iterator[tuple[Image.Image, bytes]]:
    """An image whose pixels are not decoded yet, and its bytes; all errors name the file."""
    try:
        data = source if isinstance(source, bytes) else b""
        if whole and not isinstance(source, bytes):
            data = waited(Path(source).read_bytes, source)
        file = io.BytesIO(data) if whole or isinstance(source, bytes) else source
        with _quiet(), Image.open(file, formats=IMAGE_FORMATS) as image:
            if image.width * image.height > MAX_IMAGE_PIXELS:
                raise ValueError(
                    f"{image.width} x {image.height} pixels (width x height) are too many: "
                    f"at most {MAX_IMAGE_PIXELS // 10**6} megapixels are read; make it smaller"
                )
            yield image, data
    except FileNotFoundError, IsADirectoryError:
        raise ConfigError(f"{source_name(source, name)}: no such file") from None
    except (*DAMAGES, OSError, Image.DecompressionBombError) as error:
        reason = "not an image" if isinstance(error, UnidentifiedImageError) else error
        raise ConfigError(f"{source_name(source, name)}: {reason}") from None


@contextmanager
def _quiet() -> Iterator[None]:
    """Suppress Pillow's warning about huge images, which we refuse with our own error."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore", Image.DecompressionBombWarning)
        yield


def _rgb_levels(image: Image.Image, data: bytes, *, composite: bool) -> NDArray[np.uint8]:
    """An open image as (H, W, 3), turned as its EXIF says.

    Args:
        image: as Pillow opened it.
        data: the bytes of its file.
        composite: whether the profile is applied, and transparent pixels are shown on white.

    Raises:
        ValueError: if it is an animation or has several pages, or its numbers are no levels
            (floats, 32 bits).
        OSError: if it is damaged.
    """
    frames = image.n_frames if image.format in _ANIMATED and hasattr(image, "n_frames") else 1
    if frames > 1:
        raise ValueError(
            f"is an animation of {frames} frames, not an image; make it a video, such as .mp4, "
            "or a folder of frames"
        )
    if image.format == "TIFF":
        _check_tiff(image)
    image.load()  # all of it, checksums too
    turn = image.getexif().get(ORIENTATION, 1)
    profile = image.info.get("icc_profile") if composite else None
    if image.format == "PNG" and data[_DEPTH : _DEPTH + 1] == b"\x10":
        image = Image.fromarray(_of_16_bits(data))
        if not data[_DEPTH + 1] & _COLOURED:
            image = image.convert("LA" if image.mode == "RGBA" else "L")
    elif image.mode not in _EXACT:
        raise ValueError(f"has pixels of a kind that is not read (Pillow's {image.mode})")
    if image.has_transparency_data:
        image = image.convert("LA" if image.mode in ("L", "LA") else "RGBA")
    colours = in_srgb(image, profile)
    if composite and image.has_transparency_data:
        colours = Image.fromarray(on_white(np.asarray(colours), np.asarray(image)[..., -1]))
    colours.getexif()[ORIENTATION] = turn
    return np.asarray(ImageOps.exif_transpose(colours))


def _check_tiff(image: Any) -> None:
    """Refuse a TIFF with more than 8 bits per channel or several pages, which would lose data.

    Raises:
        ValueError: saying what it has.
    """
    bits = max(image.tag_v2.get(_BITS, (1,)))
    if bits > 8:
        raise ValueError(f"is a TIFF of {bits} bits a channel, which is not read; make it a PNG")
    for page in range(1, image.n_frames):
        image.seek(page)
        if not image.tag_v2.get(_KIND, 0) & _REDUCED:
            raise ValueError(f"is a TIFF of {image.n_frames} pages, not an image; make each a PNG")
    image.seek(0)


def _of_16_bits(data: bytes) -> NDArray[np.uint8]:
    """RGB or RGBA of a PNG of 16 bits, rounded; Pillow would clip grey and cut off colours."""
    decoder = av.CodecContext.create("png", "r")
    try:
        frames = [*decoder.decode(av.Packet(data)), *decoder.decode(None)]
    except av.FFmpegError as error:
        raise OSError(f"cannot be decoded ({error.strerror})") from None
    if not frames or frames[0].format.name not in _CHANNELS:
        raise OSError("cannot be decoded (no picture of 16 bits in it)")
    frame = frames[0]
    plane, channels = frame.planes[0], _CHANNELS[frame.format.name]
    rows = np.frombuffer(plane, ">u2").reshape(frame.height, plane.line_size // 2)
    wide = rows[:, : frame.width * channels].reshape(frame.height, frame.width, channels)
    order = [0, 0, 0, 1][: channels + 2] if channels < 3 else list(range(channels))
    return np.ascontiguousarray((wide[..., order].astype(np.uint32) + WIDE // 2) // WIDE, np.uint8)


def frames_in_folder(folder: Path) -> list[Path]:
    """Images of a folder of frames by name, numbers by value: frame 10 comes after frame 9.

    Hidden files (a leading dot) are no frames, nor are rare formats beside common ones.
    """
    images = (p for p in folder.iterdir() if p.suffix.lower() in IMAGE_SUFFIXES)
    frames = sorted((p for p in images if not p.name.startswith(".")), key=_numbered)
    return [p for p in frames if p.suffix.lower() in COMMON_IMAGE_SUFFIXES] or frames


def _numbered(path: Path) -> list[tuple[int, str]]:
    """A natural sort key for a file name. Equal numbers, such as 1 and 01, are compared as text."""
    parts = re.split(r"([0-9]+)", path.name)
    return [(int(part), part) if part.isdecimal() else (-1, part) for part in parts]
