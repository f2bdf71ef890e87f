"""Whether each stage gave the memorised clips back, and which one is at fault if not.

A low score alone blames no stage, since the clips may be too hard for such small networks. A stage
is blamed only where its score is also clearly below what it started from.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

from pvvae.data.prepare.easy_clips import PickedClips
from pvvae.data.video.video import Frames
from pvvae.metrics.recall import Recall, recall, rough_recall

NEEDED = Recall(picture=0.8, colour=0.5, motion=0.5)
"""What every clip must score. Ours, set before any run: halfway between the source and a grey or a
frozen copy, and for the picture more, since a blur already explains half."""
NEEDED_OF_IMAGES = Recall(picture=0.5, colour=-1.0, motion=-math.inf)
"""Image pretraining is short, and is only asked for a blur of the first frames, whose colours may
be twice as wrong as those of a grey copy."""
NEEDED_OF_PREDICTIONS = Recall(picture=0.6, colour=-math.inf, motion=0.2)
"""Ours: a repeated frame scores 0 in motion, and a VAE that never dropped frames far less."""
BELOW_ROUGH = 0.3
"""How far below a rough copy a stage must score to be blamed, if it starts from the source frames.
Ours: a VAE that has learned its clips is above it."""
PASSING_ON, SAMPLING = 0.1, 0.4
"""How much a stage must lose to be blamed, if it only passes the clips on, or if it draws them from
noise. Ours: sound stages lose nothing in the first case, and up to 0.2 in the second."""


class Miss(NamedTuple):
    """A score of one clip that is lower than needed."""

    clip: str
    kind: str
    score: float
    needed: float
    is_clear_loss: bool


@dataclass(frozen=True, kw_only=True)
class Output:
    """One stage's version of the memorised clips, with the scores that it must reach."""

    stage: str
    what: str
    picked: PickedClips
    clips: Sequence[tuple[str, Frames]] = ()
    """Pairs of a class name and the clip (T, H, W, 3) that should show that class."""
    needed: Recall = NEEDED
    fault: str = ""
    """An error that fails the stage regardless of its scores; empty if there is none."""
    trains_vae: bool = False
    before: Output | None = None
    """The output that it builds on; None if it starts from the source frames."""
    tolerance: float = PASSING_ON
    """How far its scores may fall below those of ``before`` without blame."""
    observed: int | None = None
    """For predictions, the number of first frames that were given. These are not scored."""
    untested: str = ""
    """Why it has no clips, if that is no fault."""

    @property
    def name(self) -> str:
        """The stage's name, or "prediction", since that stage also has reconstructions."""
        return self.stage if self.observed is None else "prediction"

    @cached_property
    def scores(self) -> list[Recall]:
        """The scores of each clip against the same frames of its source."""
        return [
            recall(clip[self.observed :], self._source(name, clip)) for name, clip in self.clips
        ]

    @property
    def worst(self) -> Recall | None:
        """The lowest of each score."""
        return Recall(*map(min, zip(*self.scores, strict=True))) if self.clips else None

    @cached_property
    def misses(self) -> list[Miss]:
        """All scores that are lower than needed."""
        return [
            Miss(name, kind, score, least, is_clear_loss=score < floor)
            for (name, clip), scores in zip(self.clips, self.scores, strict=True)
            for kind, score, least, floor in zip(
                Recall._fields, scores, self.needed, self._floors(name, clip), strict=True
            )
            if score < least
        ]

    @property
    def is_lost(self) -> bool:
        """Whether the stage has a fault, or is itself clearly to blame for a failing score."""
        return bool(self.fault) or any(miss.is_clear_loss for miss in self.misses)

    @property
    def loss(self) -> str:
        """A message with the fault or the worst clip's failing scores; empty if neither."""
        if self.fault or not self.misses:
            return self.fault
        worst = min(self.misses, key=lambda m: (not m.is_clear_loss, m.score - m.needed)).clip
        scores = ", ".join(
            f"{rounded_down(miss.score)} in {miss.kind} (needs {miss.needed})"
            for miss in self.misses
            if miss.clip == worst
        )
        return f"{'' if self.observed is None else 'the prediction of '}{worst} scores {scores}"

    def _source(self, name: str, clip: Frames) -> Frames:
        number = list(self.picked.origins).index(name)
        source: Frames = self.picked.frames[number, self.observed : len(clip)]
        return source

    def _floors(self, name: str, clip: Frames) -> Recall:
        """The scores below which the stage has clearly lost this clip."""
        floors = [Recall(*[-math.inf] * len(NEEDED))]
        if self.before is None or self.trains_vae:
            floors.append(_lowered(rough_recall(self._source(name, clip)), BELOW_ROUGH))
        if self.before is not None:
            pairs = zip(self.before.clips, self.before.scores, strict=True)
            floors += [_lowered(had, self.tolerance) for (one, _), had in pairs if one == name]
        highest = Recall(*map(max, zip(*floors, strict=True)))
        # A sound VAE may predict much less of the motion than a rough copy has.
        return highest if self.observed is None else highest._replace(motion=-math.inf)


def _lowered(scores: Recall, margin: float) -> Recall:
    return Recall(*(score - margin for score in scores))


def rounded_down(score: float) -> str:
    """Format a score with two decimals, rounded down so that a miss never looks like a pass."""
    return f"{math.floor(round(100 * score, 9)) / 100:z.2f}"


def first_loss(outputs: Sequence[Output]) -> Output | None:
    """The first stage that clearly lost the clips, unless later VAE training made up for it."""
    for number, output in enumerate(outputs):
        is_made_up_for = any(later.trains_vae and not later.is_lost for later in outputs[number:])
        if output.fault or (output.is_lost and not (output.trains_vae and is_made_up_for)):
            return output
    return None


def last_vae(outputs: Sequence[Output]) -> Output | None:
    """The reconstructions of the last stage that trains the VAE."""
    return next((output for output in reversed(outputs) if output.trains_vae), None)


def first_miss(outputs: Sequence[Output]) -> Output | None:
    """The first output that keeps the test from passing. Of the VAE's stages, the last counts."""
    last = last_vae(outputs)
    counted = (one for one in outputs if one.fault or one is last or not one.trains_vae)
    return next((output for output in counted if output.loss), None)


def verdict(outputs: Sequence[Output], *, packaged: bool = False) -> str:
    """One line that begins with ``passed``, ``failed`` or ``is inconclusive``.

    ``packaged`` says that the clips are the packaged ones, which are known not to be too hard.
    """
    if (lost := first_loss(outputs)) is not None:
        return f"failed: {lost.stage} is the first stage that lost the clips: {lost.loss}"
    if (short := first_miss(outputs)) is not None:
        where = f"After {short.stage}, {short.loss}"
        if packaged:
            return (
                "failed: no single stage lost the clips, but with the shipped settings a sound "
                f"installation learns them better. {where}"
            )
        return (
            "is inconclusive: no stage lost the clips, but they are too hard for its small "
            f"networks. {where}. To test with the packaged videos, repeat the command with --rerun "
            "and without videos="
        )
    last = outputs[-1]
    assert last.worst is not None
    picture, _, motion = (f"{float(rounded_down(score)):.0%}" for score in last.worst)
    return (
        f"passed: the exported generator gives back all {len(last.clips)} clips, the worst with "
        f"{picture} of the picture and {motion} of the motion"
    ) + "".join(_of_prediction(one) for one in outputs if one.observed is not None)


def _of_prediction(output: Output) -> str:
    if output.untested:
        return f". Prediction was not tested, since {output.untested}"
    return f", and the VAE predicts each from {first_frames(output.observed or 0)}"


def first_frames(count: int) -> str:
    """The given frames of a prediction, in words."""
    return "its first frame" if count == 1 else f"its first {count} frames"
