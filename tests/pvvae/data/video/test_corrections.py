"""ICC profiles are built here from published primaries, and the right colours computed by hand."""

import io
import struct

import numpy as np
import pytest
from PIL import Image, ImageCms

from pvvae.data.video.corrections import announce
from pvvae.data.video.images import read_image

# Columns are red, green and blue in XYZ, adapted to D50.
SRGB = np.array([[0.4361, 0.3851, 0.1431], [0.2225, 0.7169, 0.0606], [0.0139, 0.0971, 0.7141]])
ADOBE = np.array([[0.6097, 0.2053, 0.1492], [0.3111, 0.6257, 0.0632], [0.0195, 0.0609, 0.7446]])
GAMMA = 563 / 256
COLOURS = np.array([[200, 40, 40], [40, 180, 60], [50, 60, 200], [128, 128, 128]])


def xyz(values):
    return b"XYZ \0\0\0\0" + struct.pack(">3i", *(round(value * 65536) for value in values))


def profile(space, gamma):
    curve = b"curv\0\0\0\0" + struct.pack(">IH2x", 1, round(gamma * 256))
    tags = {b"wtpt": xyz(ADOBE.sum(1))}
    if space == b"GRAY":
        tags[b"kTRC"] = curve
    else:
        for letter, column in zip((b"r", b"g", b"b"), ADOBE.T, strict=True):
            tags |= {letter + b"XYZ": xyz(column), letter + b"TRC": curve}
    at, table = 132 + 12 * len(tags), struct.pack(">I", len(tags))
    for name, data in tags.items():
        table += name + struct.pack(">II", at, len(data))
        at += len(data)
    head = struct.pack(">I4xI4s4s4s12x4s28x", at, 2 << 24, b"mntr", space, b"XYZ ", b"acsp")
    return (head + tags[b"wtpt"][8:]).ljust(128, b"\0") + table + b"".join(tags.values())


def linear(levels):
    return ((levels / 255 + 0.055) / 1.055) ** 2.4


def picture(colours):
    return Image.fromarray(np.uint8(np.rint(colours))[None].repeat(16, 0).repeat(16, 1))


def read(image, form, icc, **options):
    file = io.BytesIO()
    image.save(file, form, icc_profile=icc, **options)
    return read_image(file.getvalue())[8, 8::16].astype(int)


IN_ADOBE = 255 * (linear(COLOURS) @ (np.linalg.inv(ADOBE) @ SRGB).T) ** (1 / GAMMA)


@pytest.mark.parametrize(
    ("form", "mode"),
    [("JPEG", "RGB"), ("PNG", "RGB"), ("PNG", "P"), ("WEBP", "RGB"), ("TIFF", "RGB")],
)
def test_colours_of_a_wider_space_are_converted(form, mode):
    image = picture(IN_ADOBE) if mode == "RGB" else picture(IN_ADOBE).quantize(4)
    options = {"JPEG": {"quality": 100, "subsampling": 0}, "WEBP": {"lossless": True}}
    found = read(image, form, profile(b"RGB ", GAMMA), **options.get(form, {}))
    assert np.abs(IN_ADOBE - COLOURS).max() > 30
    assert np.abs(found - COLOURS).max() <= 4


def test_colours_are_converted_before_they_are_put_on_white():
    image = picture(IN_ADOBE)
    image.putalpha(128)
    found = read(image, "PNG", profile(b"RGB ", GAMMA))
    assert np.abs(found - (COLOURS + 255) / 2).max() <= 3


@pytest.mark.parametrize("depth", [8, 16])
def test_a_linear_grey_profile_is_applied(depth):
    levels = np.array([100, 128, 200])
    stored = (linear(levels) * (2**depth - 1)).round().astype(f"uint{depth}")
    image = Image.fromarray(stored[None].repeat(16, 0).repeat(16, 1))
    assert np.abs(read(image, "PNG", profile(b"GRAY", 1.0)) - levels[:, None]).max() <= 2


@pytest.mark.parametrize(
    ("icc", "line"),
    [
        (ImageCms.ImageCmsProfile(ImageCms.createProfile("sRGB")).tobytes(), ""),
        (profile(b"RGB ", GAMMA)[:140], "images with a damaged colour profile are read as sRGB\n"),
        (profile(b"GRAY", 1.5), "a colour profile is for other channels, and ignored\n"),
    ],
    ids=["sRGB", "damaged", "grey"],
)
def test_other_profiles_change_no_pixel(icc, line, capsys):
    announce.cache_clear()
    assert np.array_equal(read(picture(COLOURS), "PNG", icc), COLOURS)
    assert capsys.readouterr().err == line
