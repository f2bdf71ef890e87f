from fractions import Fraction
from itertools import accumulate

import numpy as np
import pytest

from pvvae.data.prepare.headers import read_headers
from pvvae.data.prepare.settings import PackSettings
from pvvae.data.prepare.sources import Source
from pvvae.data.video.video import write_video


@pytest.mark.parametrize(
    ("steps", "frames"),
    [
        ([Fraction(1, 20)] * 60, (10, 40)),
        ([Fraction(1, 40)] * 40 + [Fraction(1, 10)] * 20, (20, 50)),
    ],
    ids=["constant", "variable"],
)
def test_times_of_a_part_are_those_of_its_frames(tmp_path, steps, frames):
    path = tmp_path / "a.mp4"
    black = np.zeros((len(steps), 32, 32, 3), np.uint8)
    write_video(path, black, fps=20, times=[Fraction(0), *accumulate(steps)])
    part = Source(path=path, name="a part", seconds=(0.5, 2.0))
    (header,) = read_headers([part], PackSettings(), processes=0)
    assert (header.source.start, header.source.stop) == frames


def test_a_file_that_ends_before_its_part_was_cut_to_it(tmp_path):
    path = tmp_path / "val_256/air_drumming/_dbcJuKJQNs.mp4"  # as Academic Torrents has Kinetics
    path.parent.mkdir(parents=True)
    write_video(path, np.zeros((60, 32, 32, 3), np.uint8), fps=5)
    for seconds, frames in (((40.0, 50.0), (0, None)), ((2.0, 12.0), (10, 60))):
        part = Source(path=path, name="a part", seconds=seconds)
        (header,) = read_headers([part], PackSettings(), processes=0)
        assert (header.source.start, header.source.stop) == frames
