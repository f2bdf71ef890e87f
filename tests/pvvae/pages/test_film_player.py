import base64
import io
import re

import numpy as np
from PIL import Image

from pvvae.pages.film import AMPLIFIED, Screen, alone, player


def screen(value: int, *, group: str = "") -> Screen:
    clip = np.full((3, 16, 16, 3), value, np.uint8)
    return Screen(head=f"<b>{value}</b>", words=f"clip & {value}", clip=clip, group=group)


def pictures(html: str) -> dict[str, np.ndarray]:
    """Pictures of a page by the class whose background they are."""
    found = re.findall(r"\.([\w-]+)\{background-image:url\(data:image/webp;base64,([^)]+)\)", html)
    return {
        name: np.asarray(Image.open(io.BytesIO(base64.b64decode(text)))) for name, text in found
    }


def test_a_result_has_its_input_and_the_amplified_difference_above_it() -> None:
    html = player("r0", screen(100), [screen(110, group="cnn")], observed=None, stills=())
    shown = pictures(html)
    levels = {"r0-0": 100, "r0-1": 110, "r0-1d": 10 * AMPLIFIED}
    assert shown.keys() == levels.keys()
    assert all(np.abs(shown[name] - float(level)).max() <= 2 for name, level in levels.items())
    assert all(picture.shape == (3 * 16, 16, 3) for picture in shown.values())
    assert '<i class="film input r0-0"></i><i class="film apart r0-1d"></i>' in html


def test_every_clip_is_described_in_words() -> None:
    html = player("p0", screen(9), [screen(8, group="vit")], observed=2, stills=(0, 2))
    assert html.count('aria-label="clip &amp; 9"') == html.count('aria-label="clip &amp; 8"') == 1
    assert html.count(", frame by frame") == 2
    assert 'aria-label="sample"' in alone("s0", screen(1).clip, words="sample")
