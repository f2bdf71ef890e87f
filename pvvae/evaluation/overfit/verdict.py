"""Whether each stage gave the memorised clips back, and which was the first that did not."""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from pvvae.data.picked_clips import PickedClips
from pvvae.data.video.video import Frames
from pvvae.metrics.recall import Recall, recall

NEEDED = Recall(picture=0.8, colour=0.5, motion=0.5)
"""What every clip must score. Ours, set before any run: halfway between the source and a grey or a
frozen copy, and for the picture more, since a blur already explains half."""
NEEDED_OF_IMAGES = Recall(picture=0.5, colour=-math.inf, motion=-math.inf)
"""Image pretraining is short, and is only asked for a blur of the first frames."""


@dataclass(frozen=True, kw_only=True)
class Output:
    """What one stage makes of the clips."""

    stage: str
    what: str
    picked: PickedClips
    clips: Sequence[tuple[str, Frames]] = ()
    """Each (T, H, W, 3), after the class that it should show."""
    needed: Recall = NEEDED
    fault: str = ""
    """What is wrong, whatever the scores are."""
    trains_vae: bool = False

    @cached_property
    def scores(self) -> list[Recall]:
        """Of each clip, against as many frames of its source."""
        sources = dict(zip(self.picked.origins, self.picked.frames, strict=True))
        return [recall(clip, sources[name][: len(clip)]) for name, clip in self.clips]

    @property
    def worst(self) -> Recall | None:
        """The lowest of each score."""
        return Recall(*map(min, zip(*self.scores, strict=True))) if self.clips else None

    @property
    def loss(self) -> str:
        """How it has lost the clips; empty if it has not."""
        if self.fault:
            return self.fault
        misses = [
            (score - least, name, f"{score:.2f} in {kind} (needs {least})")
            for (name, _), scores in zip(self.clips, self.scores, strict=True)
            for kind, score, least in zip(Recall._fields, scores, self.needed, strict=True)
            if score < least
        ]
        if not misses:
            return ""
        worst = min(misses)[1]
        return f"{worst} scores {', '.join(text for _, name, text in misses if name == worst)}"


def first_loss(outputs: Sequence[Output]) -> Output | None:
    """The first stage that lost the clips. A VAE's stage may leave them for the next to learn."""
    for number, output in enumerate(outputs):
        is_made_up_for = any(later.trains_vae and not later.loss for later in outputs[number:])
        if output.fault or (output.loss and not (output.trains_vae and is_made_up_for)):
            return output
    return None


def verdict(outputs: Sequence[Output]) -> str:
    """One line that begins with ``passed`` or ``failed``."""
    if (lost := first_loss(outputs)) is not None:
        return f"failed: {lost.stage} is the first stage that lost the clips: {lost.loss}"
    last = outputs[-1]
    assert last.worst is not None
    return (
        f"passed: the exported generator gives back all {len(last.clips)} clips, the worst with "
        f"{last.worst.picture:.0%} of the picture and {last.worst.motion:.0%} of the motion"
    )
