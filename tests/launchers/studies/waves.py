"""Videos that a tiny network can learn."""

from pathlib import Path

import numpy as np

from pvvae.data.video.video import write_video


def write_waves(folder, *, count, side, frames=17):
    """Smooth colour waves, each video drifting right or left."""
    t, y, x = np.ogrid[:frames, :side, :side]
    for number in range(count):
        phases = np.random.default_rng(number).uniform(0, 2 * np.pi, (2, 3))
        along = (x - (-1) ** number * t)[..., None] / 32 * 2 * np.pi
        video = np.sin(along + phases[0]) + np.sin(y[..., None] / 32 * 2 * np.pi + phases[1])
        write_video(Path(folder, f"{number}.mp4"), (127 + 60 * video).astype(np.uint8), fps=25)
