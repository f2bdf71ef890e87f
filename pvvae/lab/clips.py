"""The clips of an analysis, each with its optical flow."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

from pvvae import seeding
from pvvae.data.video.video import Frames
from pvvae.distributed import visible_cores
from pvvae.errors import ConfigError
from pvvae.evaluate.clip_set import EvaluationClips, evaluation_clips
from pvvae.lab import data_sets
from pvvae.lab.data_sets import SintelClips, Split, TapVidClips, sintel_folder
from pvvae.lab.flow import ESTIMATE, SMALLEST, TRUTH, Flow, FlowKind, Raft, estimated_flow
from pvvae.lab.scenes.ground_truth import flow_of
from pvvae.lab.scenes.scene import Scene
from pvvae.lab.scenes.shards import SceneShards, scene_shards
from pvvae.run.progress import say


@dataclass(frozen=True, kw_only=True)
class ClipQuestion:
    """The selection of clips for an analysis, and the source of their flow."""

    where: Path
    """A folder of shards, of videos or of frames, a list of them, a folder of Sintel, or the file
    of TAP-Vid-DAVIS."""
    num: int
    frames: int
    height: int
    width: int
    seed: int
    """Seed of the draw."""
    flow: FlowKind | None = None
    """The source of flow; None takes the ground truth if it is known, and DIS otherwise."""
    raft: Path | None = None
    """torchvision's weights for ``flow="raft"``; None are those in the cache."""
    pictures: Path | None = None
    """Folder of the pictures that scenes were made of; None are the packaged ones."""
    part: Split | None = None
    """The split of Sintel's scenes to use; None uses all scenes."""


class AnalysedClips:
    """The clips of an analysis, with their optical flow, read on demand by index."""

    def __init__(self, question: ClipQuestion, *, notes: Path | None = None) -> None:
        """Draw the clips, and choose the source of their flow.

        Args:
            question: which clips to draw.
            notes: folder in which the draw is written down, so that a later start need not read all
                clips to find them again.

        Raises:
            ConfigError: if there are none that can be used, or the truth is asked for and unknown.
        """
        q = question
        if q.frames < 2:
            raise ConfigError(f"a clip of {q.frames} frame has no motion; use more")
        self.question = question
        annotated = _annotated(q)
        self.drawn: EvaluationClips = evaluation_clips(
            str(q.where),
            frames=q.frames,
            height=q.height,
            width=q.width,
            num=q.num,
            seed=q.seed,
            manifest=None if notes is None else notes / f"{seeding.key(repr(q))}.json",
            candidates=annotated,
            workers=visible_cores(),
        )
        raft = Raft(q.raft) if q.flow == "raft" else None
        self.estimate: Callable[[Frames], Flow] = raft or estimated_flow
        """Estimates the optical flow of frames (T, H, W, 3) that have no ground truth."""
        self._estimated_by = raft.about if raft else ESTIMATE
        self._points = annotated if isinstance(annotated, TapVidClips) else None
        known = annotated if isinstance(annotated, SintelClips) else self._scenes()
        if isinstance(known, str) and q.flow == "truth":
            raise ConfigError(f"{q.where}: {known}; ask for --flow dis")
        if isinstance(known, str) and q.flow is None and self._points is None:
            say(f"{q.where}: {known}, so flow is estimated")
        asked = q.flow in ("dis", "raft")
        self._known = None if isinstance(known, str) or asked else known
        if self._known is None and min(q.height, q.width) < SMALLEST:
            raise ConfigError(
                f"motion cannot be estimated in frames of {q.width} x {q.height} pixels (width x "
                f"height); use {SMALLEST} or more on the shorter side"
            )

    def _scenes(self) -> SceneShards | str:
        q = self.question
        found = scene_shards(q.where, pictures=q.pictures)
        if isinstance(found, str):
            return found
        height, width = found.settings.height, found.settings.width
        if (height, width) != (q.height, q.width):
            return (
                f"flow is known only at {width} x {height} pixels (width x height; --size "
                f"{height}x{width}), not at {q.width} x {q.height}"
            )
        return found

    def __len__(self) -> int:
        return len(self.drawn)

    def frames(self, i: int) -> Frames:
        """The frames (T, H, W, 3) of clip ``i``."""
        return self.drawn.frames(i)

    def label(self, i: int) -> int | None:
        """The class index of clip ``i``; None if the clips have no classes."""
        return self.drawn.origin(i)[1]

    def title(self, i: int) -> str:
        """The caption of clip ``i``: its class, or else its id."""
        label = self.label(i)
        return self.drawn.chosen[i].id if label is None else self.drawn.classes[label]

    def scene(self, i: int) -> Scene | None:
        """The synthetic scene of clip ``i``; None for other clips, or if flow is estimated."""
        if not isinstance(self._known, SceneShards):
            return None
        return self._known.scene(self.drawn.origin(i)[0], frames=self.question.frames)

    def flow(self, i: int, frames: Frames) -> Flow:
        """The optical flow (T - 1, H, W, 2) of clip ``i``, given its frames."""
        if isinstance(self._known, SintelClips):
            q, clip = self.question, self.drawn.chosen[i].id
            return self._known.flow(clip, height=q.height, width=q.width)
        scene = self.scene(i)
        return self.estimate(frames) if scene is None else flow_of(scene)

    @property
    def flow_is_known(self) -> bool:
        """Whether :meth:`flow` returns the ground truth rather than an estimate."""
        return self._known is not None

    @property
    def points_are_known(self) -> bool:
        """Whether the clips have ground-truth point tracks."""
        return self._points is not None or isinstance(self._known, SceneShards)

    def tracks(self, i: int) -> tuple[NDArray[np.float64], NDArray[np.bool_]] | None:
        """TAP-Vid's tracks (N, T, 2) and their visibility (N, T); None for other clips.

        Tracks of scenes come from :func:`pvvae.lab.scenes.truth_of`.
        """
        if self._points is None:
            return None
        return self._points.tracks(self.drawn.chosen[i].id, frames=self.question.frames)

    def protocol(self) -> dict[str, Any]:
        """The settings to record with a result: the clips, their size and the source of flow."""
        q = self.question
        of_sintel = isinstance(self._known, SintelClips)
        flow = data_sets.SINTEL_FLOW if of_sintel else TRUTH if self._known else self._estimated_by
        size = f"{q.frames}x{q.height}x{q.width}"
        clips = self.drawn.protocol()
        if self._points is not None:
            clips["resize"] = data_sets.TAP_VID_RESIZE
        return {"clips": clips, "size": size, "flow": flow}


def _annotated(q: ClipQuestion) -> SintelClips | TapVidClips | None:
    """Clips of Sintel or of TAP-Vid; None for any others."""
    if q.where.suffix == data_sets.TAP_VID_SUFFIX:
        return TapVidClips(q.where, height=q.height, width=q.width)
    folder = sintel_folder(q.where)
    return None if folder is None else SintelClips(folder, frames=q.frames, part=q.part)
