"""What evaluation stages share: their base configs, and writing results."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from arch.ranges import Seed, Several, Share, Workers
from pvvae import distributed
from pvvae.data.clip_shape import FrameSize
from pvvae.data.scored_clips import for_evaluation
from pvvae.data.video.crops import ENLARGEMENT
from pvvae.data.windows import Windows
from pvvae.errors import ConfigError
from pvvae.evaluate.candidates import open_candidates
from pvvae.evaluate.clip_set import MANIFEST, EvaluationClips, evaluation_clips
from pvvae.evaluate.moving_camera import (
    with_room,
)
from pvvae.metrics.fvd import FRAMES
from pvvae.metrics.i3d import MIN_FRAMES, SIDE, Side
from pvvae.metrics.plugins.interface import Metrics
from pvvae.metrics.results import FILE, Results
from pvvae.run.progress import say
from pvvae.run.run import Run, RunConfig


@dataclass(frozen=True, kw_only=True)
class SeededClips(RunConfig):
    """Base of configs of stages in which a seed decides the clips that are scored."""

    clip_seed: Seed | None = field(default=None, metadata={"omit_default": True})
    """Seed that draws the clips to score; null is ``seed``. A study gives all its seeds the same
    one."""

    @property
    def seed_of_clips(self) -> int:
        """``clip_seed``, or else ``seed``."""
        return self.seed if self.clip_seed is None else self.clip_seed


@dataclass(frozen=True, kw_only=True)
class DrawingConfig(FrameSize, SeededClips):
    """Base of configs of stages that draw clips by their seed."""

    num: Several = 2048
    """Number of clips, drawn by ``seed`` (section 4.1)."""
    manifest: str | None = None
    """File that lists the drawn clips with their checksums, for all runs that share them; null is
    ``RUN/eval_manifest.json``."""
    workers: Workers | None = None
    """Number of data loader workers per process; null decodes in the process itself."""
    windows: Windows = "all"
    """Whether a video may supply several consecutive clips when there are fewer than ``num`` videos
    (all), or only one (first)."""
    added_camera_motion: Share | None = None
    """Share of the clips that get a pan and a zoom, as with ``data.camera_motion``; null is 0.
    Above 0, all clips are random crops from anywhere in their videos."""

    def draw(
        self,
        where: str,
        *,
        frames: int,
        frame_stride: int = 1,
        random_start: bool = False,
        fps: float | None = None,
        key: str = "clips",
        models: Sequence[object] = (),
    ) -> EvaluationClips:
        """Draw clips from ``where``; a collective call, see :func:`evaluation_clips`.

        ``key`` names them, and ``models`` are scored on them; see :func:`for_evaluation`.

        Raises:
            ConfigError: if they cannot be had, or are not those of the manifest.
        """
        candidates = open_candidates(where)
        division = for_evaluation(self, key, where, candidates.stored, models=models)
        clips = evaluation_clips(
            where,
            frames=frames,
            height=self.height,
            width=self.width,
            num=self.num,
            seed=self.seed_of_clips,
            frame_stride=frame_stride,
            random_start=random_start or bool(self.added_camera_motion),
            manifest=Path(self.manifest or Path(self.run) / MANIFEST),
            workers=self.workers or 0,
            fps=fps,
            windows=self.windows,
            camera_motion=self.added_camera_motion or 0.0,
            candidates=candidates,
            among=set(division.sides[0]) if division else None,
        )
        if division:
            division.keep(Path(self.run))
        least = with_room(self.height, self.width)
        if self.added_camera_motion and (small := clips.smaller_than(*least)):
            say(
                f"added_camera_motion: {len(small)} of {len(clips)} clips of {where} leave a crop "
                f"of {self.width} x {self.height} no room to pan and zoom; prepare the videos with "
                f"--short-side {ENLARGEMENT * max(self.height, self.width)}"
            )
        return clips


@dataclass(frozen=True, kw_only=True)
class EvaluationConfig(DrawingConfig):
    """Base of the configs of evaluations that compute FVD on the drawn clips."""

    real_features: str | None = None
    """Folder in which I3D's features of the drawn clips are kept, for all runs that share it; null
    measures them again."""
    fvd_frames: Literal["all", "first16"] = "all"
    """Frames of each clip on which FVD is computed: all of them, or the first 16."""
    fvd_side: Side | None = None
    """Side length in pixels to which frames are resized for I3D; null is 224, as in published FVDs.
    Less is faster."""
    judges: tuple[str, ...] | None = None
    """Feature extractors for additional Fréchet distances: ``motion`` for optical flow, ``tracks``
    for the paths of a few points, or the hub name or folder of a vision Transformer."""
    metrics: Metrics | None = field(default=None, metadata={"omit_default": True})
    """Metric plugins that score the clips and their controls, as in ``{KEY: {name: ...}}``."""

    @property
    def features_folder(self) -> Path | None:
        """The folder ``real_features`` as a path, or None."""
        return None if self.real_features is None else Path(self.real_features)

    @property
    def i3d_side(self) -> int:
        """The side to which frames are resized for I3D: ``fvd_side``, or 224 by default."""
        return self.fvd_side or SIDE

    def check_length(self, frames: int, *, where: str) -> None:
        """Refuse clips that are too short for I3D, before any is read.

        Raises:
            ConfigError: if they are; its message begins with ``where``.
        """
        rule = FRAMES[self.fvd_frames]
        if frames < (least := rule or MIN_FRAMES):
            who = "I3D, by which FVD is measured," if rule is None else "fvd_frames=first16"
            raise ConfigError(f"{where}: {who} needs {least} frames or more, got {frames}")


def finish_with_results(
    record: Run,
    results: Results,
    *,
    kind: str,
    done: Mapping[str, int],
    beside: Mapping[str, Any] | None = None,
) -> None:
    """Write RUN/results.json and the one line of metrics.jsonl, and mark the run complete.

    Args:
        record: the run.
        results: the evaluation's results.
        kind: the value of ``kind`` in the line.
        done: counts of the processed items, for finished.json.
        beside: further entries of the line, in addition to the metrics.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if distributed.is_main():
        results.write(record.folder / FILE)
    line: dict[str, Any] = {"step": 0, "kind": kind}
    line |= {name: value.value for name, value in results.metrics.items()}
    record.write_metrics([line | dict(beside or {}) | {"times": dict(results.times)}])
    record.finish(dict(done))
