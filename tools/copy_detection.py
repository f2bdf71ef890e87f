"""Both errors of the search for copies: python -m tools.copy_detection VIDEO...

The videos must be distinct recordings at 30 frames a second, such as DROID's episodes. Each tenth
is held out in turn, to count the others that are wrongly left out. Then every fifth video is halved
in size and compressed, and copies of several kinds are cut from that.
"""

import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np
from PIL import Image

from pvvae.data.prepare.cutting import ShotFile
from pvvae.data.prepare.duplicates import SIDE, Thumbnails, ends_and_middle, look, window_step
from pvvae.data.prepare.records import SourceRecord
from pvvae.data.prepare.splitting import find_copies
from pvvae.data.video.crops import resize_short_side
from pvvae.data.video.video import Frames, iterate_video

FPS, CLIP, FOLDS, CRF = 30, 17, 10, 28


class Video(NamedTuple):
    """All that the search sees of each frame: its luminance at two sizes."""

    thumbnails: Frames
    fields: Frames

    @classmethod
    def of(cls, frames: Iterable[Frames]) -> Video:
        """From decoded frames."""
        grey = [Image.fromarray(frame).convert("L") for frame in frames]
        sizes = ((SIDE, SIDE), (9, 8))
        return cls(*(np.stack([g.resize(s, Image.Resampling.BOX) for g in grey]) for s in sizes))

    def edited(self, edit: Callable[[Frames], Frames]) -> Video:
        """With the same edit at both sizes."""
        return Video(*map(edit, self))

    def record(self, number: int, *, fps: float = FPS, is_held_out: bool = False) -> SourceRecord:
        """What packing would note."""
        kept = Thumbnails(every=1 if is_held_out else window_step(fps))
        for at, frame in enumerate(self.thumbnails):
            kept.add(at, frame)
        return SourceRecord(
            name=str(number),
            content=str(number),
            label=None,
            frames=len(self.fields),
            fps=fps,
            looks=ends_and_middle([look(frame) for frame in self.fields[: 1 - CLIP : CLIP]]),
            thumbnails=kept.text(),
            thumbnail_every=kept.every,
        )


def excerpt(frames: Frames, length: int = 60, step: float = 1) -> Frames:
    """So many frames from the middle, of which every ``step``-th is kept."""
    part = frames[max(len(frames) - length, 0) // 2 :][:length]
    return part[np.arange(0, len(part) - 0.5, step).round().astype(int)]


KINDS: dict[str, tuple[int, Callable[[Frames], Frames]]] = {
    "whole": (30, lambda frames: frames),
    "mirrored": (30, lambda frames: frames[:, :, ::-1]),
    "2 s": (30, excerpt),
    "1 s": (30, lambda frames: excerpt(frames, 30)),
    "2 s, slowed to 25 a second": (25, excerpt),
    "2 s, resampled to 25 a second": (25, lambda frames: excerpt(frames, step=1.2)),
    "2 s, sped up by a fifth": (30, lambda frames: excerpt(frames, step=1.2)),
}
"""The frame rate and the edit of each kind of copy."""


def measure(videos: Sequence[Video], copies: dict[int, Video]) -> Iterator[str]:
    """Lines of results; ``copies`` are compressed versions of some videos, by their number."""
    train = [video.record(i) for i, video in enumerate(videos)]
    held = [video.record(i, is_held_out=True) for i, video in enumerate(videos)]

    def verdicts(some: Sequence[SourceRecord], others: Sequence[SourceRecord]) -> list[bool]:
        return [match.is_copy for match in find_copies(lambda: some, others).values()]

    def line(kind: str, found: list[bool], total: int) -> str:
        return f"{kind}: of {total}, {sum(found)} left out and {found.count(False)} only named"

    rests = ([r for i, r in enumerate(train) if i % FOLDS != fold] for fold in range(FOLDS))
    wrong = [one for fold, rest in enumerate(rests) for one in verdicts(rest, held[fold::FOLDS])]
    yield line("distinct", wrong, (FOLDS - 1) * len(videos))
    for kind, (fps, edit) in KINDS.items():
        made = [copy.edited(edit).record(i, fps=fps) for i, copy in copies.items()]
        yield line(kind, verdicts(made, [held[i] for i in copies]), len(made))


def compressed(path: Path) -> Video:
    """A video at half its size, encoded again."""
    file = ShotFile(fps=FPS, group=250, quality=CRF)
    for frame in iterate_video(path):
        file.add(resize_short_side(frame, min(frame.shape[:2]) // 2))
    return Video.of(iterate_video(file.close()))


if __name__ == "__main__":
    paths = sorted(map(Path, sys.argv[1:]))
    copied = {i: compressed(paths[i]) for i in range(0, len(paths), 5)}
    print(*measure([Video.of(iterate_video(path)) for path in paths], copied), sep="\n")
