"""Films of predicted futures beside the truth, the rivals and each VAE's own reconstruction."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from pvvae import distributed
from pvvae.autoencoder.long_video import through
from pvvae.data.video.video import SAMPLE_FPS, Frames, write_video
from pvvae.lab.analysis.clips import AnalysedClips
from pvvae.lab.analysis.futures import Future, future_of
from pvvae.lab.analysis.latents import Sources, opened
from pvvae.lab.analysis.prediction import EXTRAPOLATED, REPEATED, AnalysedPrediction, split_of
from pvvae.lab.report.prediction.plot import WORDS
from pvvae.report.runs import film


@dataclass(frozen=True)
class Column:
    """Two clips (T, H, W, 3), one above the other, each with its words."""

    upper: tuple[str, Frames]
    lower: tuple[str, Frames]


@dataclass(frozen=True)
class Film:
    """One clip as a page shows it."""

    title: str
    captions: Sequence[Sequence[str]]
    """Words below each row of clips, from left to right."""
    frames: Frames


def films(
    sources: Sources, clips: AnalysedClips, found: Sequence[AnalysedPrediction], *, shown: int
) -> dict[int, list[Film]]:
    """By observed frames, a film of each clip shown.

    Its columns are the truth, the two rivals that need no VAE, and each VAE's prediction above its
    own reconstruction; bars turn amber where the encoder saw nothing.
    """
    made: dict[int, list[Film]] = {}
    for observed in dict.fromkeys(one.observed for one in found):
        futures = [future_of(clips, n, observed=observed) for n in range(min(shown, len(clips)))]
        columns = [_rivals(future, observed) for future in futures]
        for one in found:
            if one.observed != observed:
                continue
            vae = opened(sources, one.label)
            dropped, _ = split_of(vae, clips, observed, one.label)
            for future, of_clip in zip(futures, columns, strict=True):
                predicted = through(vae, future.frames, dropped=dropped, seed=clips.question.seed)
                rebuilt = through(vae, future.frames)
                of_clip.append(
                    Column((f"{one.label} predicts", predicted), (f"{one.label} rebuilds", rebuilt))
                )
        made[observed] = [
            _film(clips.title(number), future.frames, of_clip, observed=observed)
            for number, (future, of_clip) in enumerate(zip(futures, columns, strict=True))
        ]
    return made


def _rivals(future: Future, observed: int) -> list[Column]:
    truth = ("truth", future.frames)
    moved = (WORDS[EXTRAPOLATED], future.extrapolated)
    return [Column(truth, truth), Column(moved, (WORDS[REPEATED], future.repeated(observed)))]


def _film(title: str, truth: Frames, columns: Sequence[Column], *, observed: int) -> Film:
    rows = [[column.upper for column in columns], [column.lower for column in columns]]
    pictures = [film.beside([film.enlarged(clip) for _, clip in row]) for row in rows]
    barred = [film.with_bar(picture, observed=observed) for picture in pictures]
    captions = [
        [_caption(words, clip[observed:], truth[observed:]) for words, clip in row] for row in rows
    ]
    return Film(title, captions, np.concatenate(barred, axis=1))


def _caption(words: str, later: Frames, truth: Frames) -> str:
    return words if words == "truth" else f"{words} {film.clip_psnr(later, truth):z.1f} dB"


def write_films(made: Mapping[int, Sequence[Film]], folder: Path) -> None:
    """Each film as FOLDER/OBSERVED_NN.mp4.

    Raises:
        ConfigError: if the disk is full or refuses.
    """
    if not distributed.is_main():
        return
    for observed, each in made.items():
        for number, one in enumerate(each):
            write_video(folder / f"{observed}_{number:02d}.mp4", one.frames, fps=SAMPLE_FPS)
