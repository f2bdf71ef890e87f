"""The artefacts of a set of clips: their measures, and the findings that the clips share."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, replace
from typing import Any

import numpy as np
import torch
from torch import Tensor

from pvvae.artefacts.findings import KINDS, SOURCE, ClipArtefacts, Finding, listed
from pvvae.artefacts.spatial import MEASURES, spatial_artefacts
from pvvae.artefacts.temporal import Course, temporal_artefacts
from pvvae.artefacts.watcher import ArtefactWatcher
from pvvae.metrics.intervals import mean_interval
from pvvae.metrics.results import Value

KEY = "artefacts"
"""The key of the artefact findings, both in results.json and in a clip's stored measurements."""
PROBES, CORNER, COURSE = f"{KEY}_probes", f"{KEY}_corner", f"{KEY}_course"
"""The keys of a clip's other stored measurements: see :func:`artefact_row`."""
SHARE = 0.25
"""The minimum fraction of clips that must show an artefact for it to be reported for the set."""
POOLED, POOLED_SIDE, LEAST_POOLED = 64, 64, 4
"""For the search in the average of clips: maximum clips, side of the corner crop, minimum clips."""


@dataclass(frozen=True, kw_only=True)
class Artefacts:
    """The artefact metrics and findings of a set of clips, or of one video."""

    metrics: dict[str, Value]
    facts: dict[str, Any]
    """The entry of results.json. It has ``findings``, each with ``sentence`` and ``picture``;
    ``rare``, a line about findings of few clips; and ``not_found``, one about the other kinds."""

    @property
    def sentences(self) -> list[str]:
        """One sentence for each finding, then the lines on what else was checked."""
        return sentences(self.facts)


def sentences(facts: Mapping[str, Any]) -> list[str]:
    """The lines to print for the ``artefacts`` entry of results.json."""
    found = [finding["sentence"] for finding in facts["findings"]]
    return [line for line in (*found, facts["rare"], facts["not_found"]) if line]


def artefact_row(watcher: ArtefactWatcher) -> dict[str, Tensor]:
    """A clip's tensors to store: its results, and a crop and time series for pooling over clips."""
    corners = [one[:, :POOLED_SIDE, :POOLED_SIDE].mean(axis=0) for one in watcher.sample]
    return {
        KEY: torch.from_numpy(watcher.result().to_bytes()),
        CORNER: torch.from_numpy(np.rint(corners).astype(np.uint8)),
        COURSE: torch.from_numpy(watcher.course.table),
    }


def of_video(watcher: ArtefactWatcher) -> Artefacts:
    """The artefacts of the one video that a watcher has seen."""
    return summarise_clips([watcher.result()])


def summarise_rows(
    rows: Sequence[Mapping[str, Tensor]],
    *,
    group: int,
    cell: int,
    seed: int,
    names: Sequence[str] | None = None,
) -> Artefacts:
    """Summarise the artefacts of a set of clips from their :func:`artefact_row` measurements."""
    clips = [ClipArtefacts.from_bytes(row[KEY].numpy()) for row in rows]
    probes = [ClipArtefacts.from_bytes(row[PROBES].numpy()) for row in rows if PROBES in row]
    pooled = _pooled(rows[:POOLED], group=group, cell=cell)
    return summarise_clips(clips, probes=probes, pooled=pooled, seed=seed, names=names)


def _pooled(rows: Sequence[Mapping[str, Tensor]], *, group: int, cell: int) -> list[Finding]:
    """Findings in the mean of the clips, where errors of the content cancel and artefacts stay."""
    found: list[Finding] = []
    if len(rows) < LEAST_POOLED:
        return found
    if len({row[CORNER].shape for row in rows}) == 1:
        source, recon = np.stack([row[CORNER].numpy() for row in rows], axis=1)
        spatial = spatial_artefacts(source, recon, cell=cell, constant=True).findings
        found += [one for one in spatial if one.kind != "tile_seam"]
    frames = min(len(row[COURSE]) for row in rows)
    tables = np.stack([row[COURSE][:frames].numpy() for row in rows])
    mean = tables.mean(axis=0)
    # Geometric means of the squares, so that the clip with the largest errors does not decide.
    mean[:, 6:] = np.exp(np.log(tables[:, :, 6:] + 0.01).mean(axis=0))
    return found + temporal_artefacts(Course(mean), group=group).findings


def summarise_clips(
    clips: Sequence[ClipArtefacts],
    *,
    probes: Sequence[ClipArtefacts] = (),
    pooled: Sequence[Finding] = (),
    seed: int = 0,
    names: Sequence[str] | None = None,
) -> Artefacts:
    """Means of the measures with their intervals, and the findings that enough clips share.

    Args:
        clips: the results of each clip.
        probes: the results of special inputs, such as still scenes.
        pooled: findings in the mean of the clips.
        seed: seed of the confidence intervals.
        names: the clips' names; by default they are numbered.
    """
    found, rare = _shared(clips, "clips")
    where = f"in the mean of {min(len(clips), POOLED)} clips"
    found += [(one, where) for one in pooled if all(one.kind != f.kind for f, _ in found)]
    if any(one.kind == "blocks" for one, _ in found) and "tile_seam" not in clips[0].values:
        # In a small clip only some of the blocks' borders stand out, and those look like seams.
        found = [(one, where) for one, where in found if one.kind != "tile_seam"]
        rare.pop("tile_seam", None)
    found += _shared(probes, "trials", share=0.0)[0]
    found.sort(key=lambda one: list(KINDS).index(one[0].kind))
    named = {finding.kind for finding, _ in found}
    rare = {kind: numbers for kind, numbers in rare.items() if kind not in named}
    checked = {kind for one in (*clips, *probes) for kind in one.checked} - named - set(rare)
    absent = [KINDS[kind] for kind in KINDS if kind in checked]
    return Artefacts(
        metrics=_metrics([*clips, *probes], seed=seed),
        facts={
            "clips": len(clips),
            "findings": [_plain(finding, where) for finding, where in found],
            "rare": _rare(rare, names or [f"clip {number}" for number in range(len(clips))]),
            "not_found": f"Checked and not found: {'; '.join(absent)}." if absent else "",
        },
    )


def _shared(
    results: Sequence[ClipArtefacts], noun: str, *, share: float = SHARE
) -> tuple[list[tuple[Finding, str]], dict[str, set[int]]]:
    """A typical example and count of each common finding, and the clip indices of the rare ones."""
    alike: dict[object, list[tuple[int, Finding]]] = defaultdict(list)
    for number, result in enumerate(results):
        for finding in result.findings:
            alike[finding.identity].append((number, finding))
    found: list[tuple[Finding, str]] = []
    rare: dict[str, set[int]] = defaultdict(set)
    for same in sorted(alike.values(), key=len, reverse=True):
        _, typical = sorted(same, key=lambda one: one[1].size)[len(same) // 2]
        numbers = {number for number, _ in same}
        total = sum(typical.kind in result.checked for result in results)
        if len(numbers) >= share * total and not _is_variant(typical, found):
            found.append((typical, f"in {len(numbers)} of {total} {noun}" if total > 1 else ""))
        else:
            rare[typical.kind] |= numbers
    return found, rare


def _is_variant(finding: Finding, found: Sequence[tuple[Finding, str]]) -> bool:
    """Whether a finding repeats a commoner one, with a direction or the period missing."""
    return any(
        one.kind == finding.kind
        and all(
            a == b or not a or not b for a, b in zip(one.identity, finding.identity, strict=True)
        )
        and any(a and a == b for a, b in zip(one.identity[1:], finding.identity[1:], strict=True))
        for one, _ in found
    )


def _plain(finding: Finding, where: str) -> dict[str, Any]:
    plain = asdict(replace(finding, size=round(finding.size, 3), source=round(finding.source, 3)))
    del plain["what"]
    return {
        "sentence": finding.sentence(where),
        **{k: v for k, v in plain.items() if v is not None},
    }


def _rare(rare: Mapping[str, set[int]], names: Sequence[str]) -> str:
    parts = [
        f"{KINDS[kind]} in {listed([names[number] for number in sorted(rare[kind])], most=3)}"
        for kind in KINDS
        if kind in rare
    ]
    return f"Found only in a few of the {len(names)} clips: {'; '.join(parts)}." if parts else ""


def _metrics(clips: Sequence[ClipArtefacts], *, seed: int) -> dict[str, Value]:
    metrics = {}
    for name in dict.fromkeys(name for clip in clips for name in clip.values):
        values = [clip.values[name] for clip in clips if name in clip.values]
        mean = math.fsum(values) / len(values)
        interval = None if name.startswith(SOURCE) else mean_interval(values, seed=seed)
        if name.removeprefix(SOURCE) in MEASURES.values():
            mean, interval = _root(mean), interval and (_root(interval[0]), _root(interval[1]))
        metrics[name] = Value(value=mean, interval=interval)
    return metrics


def _root(power: float) -> float:
    return math.sqrt(max(power, 0.0))
