"""The README's Python example runs as it is written, and has the shapes that its comments give."""

import re

from pvvae.data.video.pixels import to_pixels
from tests.processes import ROOT


def test_the_example_encodes_predicts_and_generates():
    (block,) = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    names = {}
    exec(block, names)
    stated = re.findall(r"^(\w+) = .*# \(([\d, ]+)\)", block, re.MULTILINE)
    assert [name for name, _ in stated] == ["x", "z", "video"]
    for name, shape in stated:
        assert tuple(names[name].shape) == tuple(map(int, shape.split(",")))
    x, video = names["x"], to_pixels((names["video"] * 255).round().astype("uint8"))
    for result in (names["reconstruction"], names["prediction"], video):
        assert result.shape == x.shape
        assert (result - x)[:, :, :5].square().mean() < x.var() / 4
