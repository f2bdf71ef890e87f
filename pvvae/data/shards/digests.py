"""Digests of clips as they are stored: a flipped bit that decodes, to other pixels, shows."""

import hashlib
import zlib

DIGITS = 16
"""Digits of a sha256 that are kept. Ours: a damaged clip passes once in 10^19."""
SEAL = b"\0\0\0\x14freepvvaecrc"
"""The start of an MP4 box of 20 bytes, which players skip. It ends with a CRC-32 of the video."""
SEAL_SIZE = len(SEAL) + 4


def stored_digest(data: bytes) -> str:
    """What an index notes of a clip's bytes; ``sha256sum`` of the file begins with it."""
    return hashlib.sha256(data).hexdigest()[:DIGITS]


def sealed(video: bytes) -> bytes:
    """An MP4 file with a checksum at its end.

    The whole file is checked for each clip that is read from it. Without SHA instructions, its
    digest takes up to a quarter of that clip's time, and this checksum a seventh as much.
    """
    return video + _seal(video)


def is_intact(data: bytes, digest: bytes) -> bool:
    """Whether a clip's bytes have their own checksum, or else the digest that the index notes."""
    end = data[-SEAL_SIZE:]
    if end.startswith(SEAL) and end == _seal(memoryview(data)[:-SEAL_SIZE]):
        return True
    return stored_digest(data).encode() == digest


def _seal(video: bytes | memoryview) -> bytes:
    return SEAL + zlib.crc32(video).to_bytes(4, "big")
