"""Converting images with an ICC profile to sRGB, with LittleCMS."""

import io
from functools import lru_cache
from itertools import product

import numpy as np
from PIL import Image, ImageCms

from pvvae.data.video.notices import announce
from pvvae.errors import quoted

MODES = {"RGB": "RGB", "GRAY": "L", "CMYK": "CMYK"}
"""Pillow's mode for each colour space of a profile."""
LEVELS = range(0, 256, 17)
"""Levels of each channel at which a profile is compared with sRGB."""


def in_srgb(image: Image.Image, profile: bytes | None) -> Image.Image:
    """An image in mode RGB with sRGB's colours; alpha is dropped.

    The pixels stay as they are if there is no profile, or if it is one of sRGB's many copies.
    """
    is_grey = Image.getmodebase(image.mode) == "L" and image.mode not in ("P", "PA")
    own = "CMYK" if image.mode == "CMYK" else "L" if is_grey else "RGB"
    transform = _to_srgb(profile, own) if isinstance(profile, bytes) and profile else None
    if transform is None:
        return image.convert("RGB")
    return transform.apply(image.convert(transform.input_mode))


@lru_cache(maxsize=32)
def _to_srgb(data: bytes, own: str) -> ImageCms.ImageCmsTransform | None:
    """The transform for images of the mode ``own``; None if there is nothing to convert."""
    try:
        profile = ImageCms.ImageCmsProfile(io.BytesIO(data))
        description = (profile.profile.profile_description or "").strip()
        name = f"the colour profile {quoted(description)}" if description else "a colour profile"
        mode = MODES.get(profile.profile.xcolor_space.strip())
        if mode is None or mode not in (own, "RGB" if own == "L" else own):
            announce(f"{name} is for other channels, and ignored", changed=False)
            return None
        transform = ImageCms.ImageCmsTransform(
            profile, ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")), mode, "RGB"
        )
    except (OSError, ValueError, ImageCms.PyCMSError):
        announce("images with a damaged colour profile are read as sRGB", changed=False)
        return None
    if mode != "CMYK" and _changes_nothing(transform):
        return None
    announce(f"images with {name} are converted to sRGB")
    return transform


def _changes_nothing(transform: ImageCms.ImageCmsTransform) -> bool:
    """Whether no colour moves by more than rounding."""
    grid = np.array([list(product(LEVELS, repeat=3))], np.uint8)
    probe = Image.fromarray(grid).convert(transform.input_mode)
    moved = np.asarray(transform.apply(probe), np.int16) - np.asarray(probe.convert("RGB"))
    return bool(np.abs(moved).max() <= 1)
