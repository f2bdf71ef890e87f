"""How many samples of the box's Lattes go the way that was asked for: python -m tools.sample_ways

A colour that stands out from the dark ground is followed by its centre of gravity. The same is
asked of clips that were drawn, to say how far the answer can be trusted.
"""

import numpy as np

from pvvae.data.video.video import Frames
from pvvae.lab.demo.networks import cast_of, generated
from pvvae.pretrained.box import open_box
from pvvae.toy.shapes import CLASSES, draw
from pvvae.toy.tracking import course_of

SAMPLES = 160
"""Twenty of each class of the box, five of which are ways."""


def _goes(clip: Frames, way: str) -> bool:
    course = course_of(clip)
    return course is not None and course.way == way


def main() -> None:
    """Print the share of each Latte, and of clips that were drawn."""
    rng = np.random.default_rng(0)
    drawn = [_goes(draw(way, rng), way) for way in CLASSES for _ in range(SAMPLES // 5)]
    print(f"drawn: {np.mean(drawn):.0%}")
    for sampler in cast_of(open_box()).samplers:
        made = generated(sampler, samples=SAMPLES)
        right = [_goes(clip, way) for way, clip in made if way in CLASSES]
        print(f"{sampler.label}: {np.mean(right):.0%} of {len(right)}")


if __name__ == "__main__":
    main()
