"""How each judge ranks degraded clips: python -m tools.rank_judges CLIPS [JUDGE ...]

One half of the clips is the reference. The other half is scored as it is, blurred, frozen at its
first frame, and with its frames shuffled. A useful judge gives the real half the lowest distance.
With --camera-motion the clips pan and zoom, and their steadiness and speed are measured too.
"""

import argparse
from collections.abc import Callable, Mapping, Sequence

import cv2
import numpy as np
import torch

from pvvae.data.video.video import Frames
from pvvae.evaluate.clip_set import evaluation_clips
from pvvae.evaluate.judges import (
    MOTION,
    Judges,
    distance,
    steadiness_and_speed,
    velocities,
)
from pvvae.metrics.fvd import FVD
from pvvae.metrics.i3d import SIDE
from pvvae.metrics.results import Value

BLUR = 1 / 64
"""Standard deviation of the blur, as a share of the frame's height."""
DEGRADATIONS: Mapping[str, Callable[[Frames, np.random.Generator], Frames]] = {
    "real": lambda clip, _: clip,
    "blurred": lambda clip, _: np.stack([cv2.GaussianBlur(f, (0, 0), BLUR * len(f)) for f in clip]),
    "frozen": lambda clip, _: clip[:1].repeat(len(clip), axis=0),
    "shuffled": lambda clip, generator: generator.permutation(clip),
}


def ranking(
    clips: Sequence[Frames], names: Sequence[str], *, fvd_sides: Sequence[int] = (SIDE,)
) -> dict[str, dict[str, Value]]:
    """Distances by degradation and by metric."""
    judges = Judges(names, device=torch.device("cpu"))
    videos = {"fvd" if side == SIDE else f"fvd_{side}": FVD(side=side) for side in fvd_sides}
    generator, half = np.random.default_rng(0), len(clips) // 2
    reference = [torch.tensor(clip)[None] for clip in clips[:half]]
    rows = [judges.row(clip, real=True) for clip in reference]
    real = {metric: i3d.features_of(torch.cat(reference)) for metric, i3d in videos.items()}
    found = {}
    for name, degrade in DEGRADATIONS.items():
        made = [torch.tensor(degrade(clip, generator))[None] for clip in clips[half:]]
        others = [judges.row(clip, real=False) for clip in made]
        found[name] = judges.distances([*rows, *others], paired=False, seed=0)
        for metric, i3d in videos.items():
            features = i3d.features_of(torch.cat(made))
            found[name][metric] = distance(real[metric], features, paired=False, seed=0)
    return found


def steadiness_by_degradation(clips: Sequence[Frames]) -> dict[str, dict[str, Value]]:
    """Steadiness and speed of all the clips, since they need no reference."""
    generator, found = np.random.default_rng(0), {}
    for name, degrade in DEGRADATIONS.items():
        made = torch.from_numpy(np.stack([degrade(clip, generator) for clip in clips]))
        found[name] = steadiness_and_speed(velocities(made), seed=0)
    return found


def main() -> None:
    """Print a line for each degradation and metric."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", help="shards or videos")
    parser.add_argument("judges", nargs="*", default=[MOTION], help="as the config key; beside FVD")
    parser.add_argument("--num", type=int, default=128, help="clips in both halves together")
    parser.add_argument("--side", type=int, default=64, help="height and width in pixels")
    parser.add_argument("--fvd-sides", type=int, nargs="*", default=[SIDE], help="sizes for I3D")
    parser.add_argument("--camera-motion", action="store_true", help="add pans and zooms")
    words = parser.parse_args()
    size = {"frames": 17, "height": words.side, "width": words.side}
    moves = words.camera_motion
    drawn = evaluation_clips(
        words.clips, **size, num=words.num, seed=0, random_start=moves, camera_motion=float(moves)
    )
    order = np.random.default_rng(0).permutation(len(drawn))
    clips = [drawn.frames(int(i)) for i in order]
    of_motion = steadiness_by_degradation(clips) if moves else {}
    for name, values in ranking(clips, words.judges, fvd_sides=words.fvd_sides).items():
        for metric, found in (values | of_motion.get(name, {})).items():
            if found.value is None:
                print(f"{metric} {name}: {found.note}")
                continue
            low, high = found.interval or (np.nan, np.nan)
            print(f"{metric} {name}: {found.value:.4g} [{low:.4g}, {high:.4g}]")


if __name__ == "__main__":
    main()
