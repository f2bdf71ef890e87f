"""Pictures of probes' predictions: flow in colours, frames, tracked points."""

from collections.abc import Sequence

import cv2
import numpy as np
import torch
from einops import rearrange
from torch import Tensor

from pvvae.data.video.video import Frames
from pvvae.lab.analysis.flow import in_colours
from pvvae.lab.analysis.probes.tracking_task import TrackingTask
from pvvae.lab.analysis.probes.trained import ProbedSource, ProbeQuestion
from pvvae.report.runs import film

DOTS = 24
"""Most points of a picture. Ours: more would hide it."""
FASTEST = 99
"""Percentile of the true speed that has full colour: the very fastest are a few pixels. Ours."""


def answer_pictures(
    found: Sequence[ProbedSource], question: ProbeQuestion, number: int
) -> list[tuple[str, Frames]]:
    """Caption and picture (H, W, 3): a frame, the truth, and what every source says.

    Flow is that of the middle pair of frames, in the colours of the true speed; points are those of
    the first frame, in the last one.
    """
    frames = question.test.frames(number)
    truth = question.task.truth(question.test, number, frames)
    seen = question.task.seen(frames)
    answers = [("truth", truth), *((one.label, one.answers[number]) for one in found)]
    if isinstance(question.task, TrackingTask):
        return _points(frames, truth, answers)
    if truth.shape[0] == 2:
        middle = truth.shape[1] // 2
        speed = np.hypot(*truth[:, middle].numpy())
        fastest = max(1.0, float(np.percentile(speed, FASTEST)))
        shown = [("frame", seen[middle])]
        return shown + [
            (words, in_colours(_last(answer[:, middle]), fastest=fastest))
            for words, answer in answers
        ]
    return [("last seen", seen[-1])] + [
        (words, np.rint(_last(answer[:, 0]).clip(0, 1) * 255).astype(np.uint8))
        for words, answer in answers
    ]


def _points(
    frames: Frames, truth: Tensor, answers: Sequence[tuple[str, Tensor]]
) -> list[tuple[str, Frames]]:
    """The first frame with points that are seen in the last one too, and where they are said to be
    there."""
    y, x = (truth[2, -1] > 0.5).nonzero(as_tuple=True)
    start = torch.stack([x, y], dim=1).float()
    places = [(words, start + answer[:2, -1, y, x].T.float()) for words, answer in answers]
    return followed(("first frame", frames[0]), frames[-1], start, places)


def followed(
    first: tuple[str, Frames],
    last: Frames,
    start: Tensor,
    answers: Sequence[tuple[str, Tensor]],
) -> list[tuple[str, Frames]]:
    """A frame with points, and where each answer has them in the last one, in the same colours.

    Args:
        first: its caption, and the frame (H, W, 3).
        last: (H, W, 3).
        start: (N, 2) x and y in the first.
        answers: by caption, (N, 2) x and y in the last.
    """
    chosen = torch.linspace(0, max(len(start) - 1, 0), min(DOTS, len(start))).long()
    start = start[chosen]
    turns = in_colours((start - start.mean(dim=0)).numpy(), fastest=1.0)
    words, frame = first
    shown = [(words, _dotted(frame, start, turns))]
    for words, places in answers:
        shown.append((f"last: {words}", _dotted(last, places[chosen], turns)))
    return shown


def _dotted(frame: Frames, places: Tensor, colours: Frames) -> Frames:
    """A frame (H, W, 3), enlarged, with a dot at each place (N, 2), in pixels of the frame."""
    large = np.ascontiguousarray(film.enlarged(frame[None])[0])
    times = len(large) / len(frame)
    for place, colour in zip(places.tolist(), colours.tolist(), strict=True):
        at = [round((side + 0.5) * times) for side in place]
        cv2.circle(large, at, 5, (255, 255, 255), -1, cv2.LINE_AA)
        cv2.circle(large, at, 4, colour, -1, cv2.LINE_AA)
    return large


def _last(answer: Tensor) -> np.ndarray:
    """(C, H, W) -> (H, W, C)."""
    return rearrange(answer.float().numpy(), "c h w -> h w c")
