"""The README's Python example runs as it is written, and has the shapes that its comments give."""

import re
import warnings

from pvvae.toy.tracking import ball_scores
from tests.support.processes import ROOT


def test_the_example_encodes_predicts_and_generates_without_a_warning(capsys):
    (block,) = re.findall(r"```python\n(.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)
    names = {}
    with warnings.catch_warnings(action="error", category=UserWarning):
        exec(block, names)
    assert [
        line for line in capsys.readouterr().err.splitlines() if line and "%|" not in line
    ] == []
    stated = re.findall(r"^(\w+) = .*# \(([\d, ]+)\)", block, re.MULTILINE)
    assert [name for name, _ in stated] == ["x", "z", "video"]
    for name, shape in stated:
        assert tuple(names[name].shape) == tuple(map(int, shape.split(",")))
    assert "pvvae.lab" not in block
    assert ball_scores((names["video"] * 255).round().astype("uint8"))["path_error"] < 2
    x = names["x"]
    for result in (names["reconstruction"], names["prediction"]):
        assert result.shape == x.shape
        assert (result - x).square().mean() < x.var() / 4
