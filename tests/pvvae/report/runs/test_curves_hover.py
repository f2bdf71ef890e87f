import json
import math
import re
from html import unescape

from matplotlib.figure import Figure

from pvvae.report.runs.curves import MOST_HOVER_POINTS, Series, with_values


def test_a_plot_carries_its_values_and_where_they_stand() -> None:
    axes = Figure().add_axes((0.25, 0, 0.5, 1))
    axes.set_xlim(0, 10)
    line = Series(
        name='a "b"',
        colour=2,
        x=range(2 * MOST_HOVER_POINTS),
        y=[math.nan, 1.23456] * MOST_HOVER_POINTS,
        drawn="line",
    )
    svg = with_values("<svg></svg>", axes, [line])
    found = re.fullmatch(r'<svg data-values="([^"]*)"></svg>', svg)
    assert found
    values = json.loads(unescape(found[1]))
    assert {key: values[key] for key in ("from", "to", "left", "width")} == {
        "from": 0.0,
        "to": 10.0,
        "left": 0.25,
        "width": 0.5,
    }
    assert values["lines"][0]["name"] == 'a "b"'
    assert values["lines"][0]["x"] == list(range(0, 2 * MOST_HOVER_POINTS, 2))
    assert values["lines"][0]["y"] == [None] * MOST_HOVER_POINTS
