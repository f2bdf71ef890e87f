"""The notebook runs from top to bottom, with the networks that come with the project."""

import json

from PIL import Image

from tests.support.documented import ROOT


def test_the_notebook_ends_in_a_picture_of_the_clip_its_copy_and_its_prediction() -> None:
    cells = json.loads((ROOT / "docs/box.ipynb").read_text())["cells"]
    *blocks, last = ["".join(c["source"]) for c in cells if c["cell_type"] == "code"]
    names: dict[str, object] = {}
    for block in blocks:
        exec(block, names)
    *lines, shown = last.splitlines()
    exec("\n".join(lines), names)
    picture = eval(shown, names)
    assert isinstance(picture, Image.Image)
    assert picture.size == (5 * 64 * 3, 3 * 64 * 3)
