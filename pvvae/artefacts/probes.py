"""The artefacts of a VAE: those of its reconstructions, and those that special inputs bring out."""

from dataclasses import replace

import numpy as np
import torch
from torch import Tensor

from pvvae.artefacts.findings import SOURCE, ClipArtefacts
from pvvae.artefacts.spatial import spatial_artefacts
from pvvae.artefacts.stills import drift, flat_pattern, shimmer
from pvvae.artefacts.summary import PROBES, artefact_row
from pvvae.artefacts.watcher import ArtefactWatcher
from pvvae.autoencoder.long_video import Rebuilder, is_streamed, through
from pvvae.autoencoder.tiling import TiledBackbone, Tiles, Tiling, even_tiling
from pvvae.metrics.periodicity import Frames
from pvvae.model import PredictiveVAE

ROUND_TRIPS = 5
COLOURS = ((40, 170, 60), (128, 128, 128), (200, 40, 40), (50, 60, 200))
"""The flat colours: green, grey, red and blue."""
PROBE_FRAMES = 9
"""Minimum frames of the test inputs, such as still scenes, if the clips are that long."""
PROBE_EVERY = 16
"""One in this many searched clips is also used to make test inputs, such as a still scene."""


def default_clips(num: int) -> int:
    """How many of ``num`` clips to search for artefacts; few are enough, since artefacts recur."""
    return min(max(num // 8, 8), 64)


class ArtefactProber:
    """Searches for artefacts in the reconstructions of one VAE, which may run in tiles."""

    def __init__(self, vae: PredictiveVAE) -> None:
        self._vae, self._stride = vae, vae.backbone.stride
        self._whole, self._tiling = vae, None
        if isinstance(vae.backbone, TiledBackbone):
            self._whole, self._tiling = PredictiveVAE(vae.backbone.whole), vae.backbone.tiling
            self._whole.training = vae.training

    def row(self, clip: Frames, recon: Frames, *, number: int) -> dict[str, Tensor]:
        """The measurements of clip ``number`` (T, H, W, 3), given its reconstruction."""
        watcher = self._watcher(clip, self._tiling)
        watcher.add(clip, recon)
        row = artefact_row(watcher)
        if number % PROBE_EVERY == 0:
            probes = self._probes(clip, recon, colours=number == 0)
            row[PROBES] = torch.from_numpy(probes.to_bytes())
        return row

    def _probes(self, clip: Frames, recon: Frames, *, colours: bool) -> ClipArtefacts:
        lengths = [frames for frames in range(1, len(clip) + 1) if self._takes(frames)]
        short = clip[: next((frames for frames in lengths if frames >= PROBE_FRAMES), len(clip))]
        trips = [through(self._vae, short)]
        while len(trips) < ROUND_TRIPS:
            trips.append(through(self._vae, trips[-1]))
        found = drift(short, trips)
        if len(short) > 1:
            still = short[:1].repeat(len(short), axis=0)
            found.add(shimmer(still, through(self._vae, still)))
        if colours:
            flats = [self._flat(np.full_like(short, colour)) for colour in COLOURS]
            found.add(max(flats, key=lambda one: (len(one.findings), one.values["flat_pattern"])))
        if self._tiling is None:  # otherwise the seams have been measured in the clip itself
            found.add(self._tile_seams(short, trips[0]))
        halves = [frames for frames in lengths if 1 < frames <= (len(clip) + 1) // 2]
        if halves:
            found.add(self._chunk_seams(clip, recon, frames=halves[-1]))
        return found

    def _takes(self, frames: int) -> bool:
        try:
            self._vae.backbone.latent_frames(frames)
        except ValueError:
            return False
        return True

    def _flat(self, clip: Frames) -> ClipArtefacts:
        recon = through(self._vae, clip)
        periodic = spatial_artefacts(clip[-4:], recon[-4:], cell=self._stride.space).findings
        return flat_pattern(clip, recon, periodic)

    def _tile_seams(self, clip: Frames, whole: Frames) -> ClipArtefacts:
        """Find seams by comparing a reconstruction in 2 x 2 tiles with the untiled ``whole``."""
        cell, size = self._stride.space, (clip.shape[1], clip.shape[2])
        if min(size) < 4 * cell:  # some VAEs need two cells a side
            return ClipArtefacts()
        tiling = even_tiling(size, (2, 2), min(size) // (8 * cell) * cell, stride=cell)
        ((_, tiled),) = Rebuilder(self._whole, frames=len(clip), tiling=tiling).rebuild(clip)
        results = []
        for reference in (whole, clip):
            watcher = self._watcher(clip, tiling)
            watcher.add(reference, tiled)
            results.append(watcher.result())
        return _seams("tile_seam", *results, where=f"In {tiling}")

    def _chunk_seams(self, clip: Frames, whole: Frames, *, frames: int) -> ClipArtefacts:
        """Find seams by comparing a reconstruction in chunks with the single-pass ``whole``."""
        chunks = Rebuilder(self._whole, frames=frames, tiling=self._tiling).rebuild(clip)
        made = [recon for _, recon in chunks]
        results = []
        for reference in (whole, clip):
            watcher = self._watcher(clip, None, independent=not is_streamed(self._whole, frames))
            for recon in made:
                part = reference[watcher.frames : watcher.frames + len(recon)]
                watcher.add(part, recon, new_chunk=True)
            results.append(watcher.over_time())
        return _seams("chunk_seam", *results, where=f"In chunks of {frames} frames")

    def _watcher(
        self, clip: Frames, tiling: Tiling | None, *, independent: bool = False
    ) -> ArtefactWatcher:
        cell, (_, height, width, _) = self._stride.space, clip.shape
        rows, columns = Tiles(height, width, tiling, stride=cell).spans if tiling else ([], [])
        return ArtefactWatcher(
            group=self._stride.time,
            cell=cell,
            tile_rows=rows,
            tile_columns=columns,
            independent_chunks=independent,
        )


def _seams(kind: str, change: ClipArtefacts, error: ClipArtefacts, *, where: str) -> ClipArtefacts:
    """Take the seams of tiling or chunking from ``change``, and the source value from ``error``."""
    found = change.only(kind)
    if kind not in found.values:
        return ClipArtefacts()
    source = found.values[SOURCE + kind] = error.values.get(SOURCE + kind, 0.0)
    found.findings = [
        replace(
            one,
            what=f"{where}, {one.what[0].lower()}{one.what[1:]}",
            source=source,
            picture={**one.picture, "reference": "uncut reconstruction"},
        )
        for one in found.findings
    ]
    return found
