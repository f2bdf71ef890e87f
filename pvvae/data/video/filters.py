"""Running one of FFmpeg's video filters on a few frames."""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Any

from av.filter import Graph


def filtered(frames: Sequence[Any], name: str, options: str) -> Iterator[Any]:
    """One output for each frame. Every call has its own graph, so no state carries over."""
    first = frames[0]
    graph = Graph()
    graph.threads = 1
    source = graph.add_buffer(
        width=first.width, height=first.height, format=first.format, time_base=Fraction(1)
    )
    graph.link_nodes(source, graph.add(name, options), graph.add("buffersink")).configure()
    for frame in (*frames, None):
        graph.push(frame)
    for _ in frames:
        yield graph.pull()
