"""The parameters and the latents of the networks in a study's rows, without building weights."""

import functools
import json
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from pvvae import config as codec
from pvvae.run.declarations import interface_of
from pvvae.study.cells import listed
from pvvae.study.outcomes import arm_name
from pvvae.study.spec.expansion import Task, Trial
from pvvae.study.spec.study import Study

CHOOSING = ("config", "network", "latent", "backbone")
"""The keys by which a row chooses or changes its VAE's network."""


@dataclass(frozen=True, kw_only=True)
class NetworkFacts:
    """What a comparison shows of a network beside its scores."""

    parameters: int
    latent: str = ""
    """A VAE's strides and channels, such as ``t4s16c64``."""
    compression: float = 0.0
    """The pixel values for each latent value of a VAE."""
    group: int = 1
    """The frames that a VAE turns into one latent frame."""


def facts_of(network: Mapping[str, Any], *, key: str = "backbone") -> NetworkFacts | None:
    """The facts of a resolved section ``backbone`` or ``denoiser``; None if it cannot be built."""
    facts = _facts(key, network)
    return None if isinstance(facts, str) else facts


def _facts(key: str, network: Mapping[str, Any]) -> NetworkFacts | str:
    """The facts, or the error that building the network without weights raised."""
    from arch import registry
    from arch.interface import BackboneConfig, DenoiserConfig

    family: Any = DenoiserConfig if key == "denoiser" else BackboneConfig
    try:
        kind: Any = registry.lookup(family, str(network.get("name")))
        return _built(key, family, json.dumps(network, sort_keys=True), kind)
    except Exception as error:  # a network that cannot be built without memory may still train
        return next(iter(str(error).splitlines()), type(error).__name__).rstrip(".")


@functools.cache
def _built(key: str, family: Any, network: str, kind: Any) -> NetworkFacts:
    """The config class ``kind`` is part of the cache's key, since a plugin may be loaded anew."""
    import torch

    with torch.device("meta"), torch.random.fork_rng(devices=[]):
        built = codec.decode(family, json.loads(network), key).build()
    parameters = int(sum(parameter.numel() for parameter in built.parameters()))
    if key == "denoiser":
        return NetworkFacts(parameters=parameters)
    pixels = 3 * built.stride.time * built.stride.space**2
    return NetworkFacts(
        parameters=parameters,
        latent=built.latent_config,
        compression=pixels / built.latent_channels,
        group=built.stride.time,
    )


def _chosen_by_rows(study: Study) -> set[str]:
    changes = (one for values in study.factors.values() for one in values.values())
    keys = (key for one in changes for sets in one.values() for key in sets)
    return {key.partition(".")[0] for key in keys}.intersection(CHOOSING)


def vae_run(study: Study, cell: Trial) -> Task | None:
    """The run that trains a cell's VAE on videos; None unless the rows differ in their networks."""
    if study.laws or not _chosen_by_rows(study):
        return None
    runs = {stage: task for stage, task in cell.runs.items() if "backbone" in task.plain}
    return runs.get(study.data or "") or next(reversed(runs.values()), None)


def row_facts(study: Study, cell: Trial) -> NetworkFacts | None:
    """The facts of the network in :func:`vae_run`."""
    run = vae_run(study, cell)
    return None if run is None else facts_of(backbone_in(run.plain))


def backbone_in(plain: Mapping[str, Any]) -> Mapping[str, Any]:
    """A config's section ``backbone``, whose name then means that config's version of a plugin."""
    codec.load_plugins(plain)
    section: Mapping[str, Any] = plain["backbone"]
    return section


def uncounted_networks(study: Study, cells: Sequence[Trial]) -> list[str]:
    """A warning for each row whose network has no facts, and so escapes the other two checks."""
    runs = {arm_name(cell.arm): vae_run(study, cell) for cell in cells}
    found = {
        name: _facts("backbone", backbone_in(run.plain))
        for name, run in runs.items()
        if run is not None
    }
    return [
        f"The network of {name!r} cannot be built without its weights ({error}), so its "
        "parameters and its compression are not compared or matched. Make its constructor work "
        "on this machine."
        for name, error in found.items()
        if isinstance(error, str)
    ]


def unequal_compression(study: Study, cells: Sequence[Trial]) -> list[str]:
    """A warning if the rows' VAEs compress differently, unless the rows are about just that."""
    if "latent" in _chosen_by_rows(study):
        return []
    rows: dict[tuple[float, str], dict[str, None]] = {}
    for cell in cells:
        if (facts := row_facts(study, cell)) is not None:
            rows.setdefault((facts.compression, facts.latent), {})[arm_name(cell.arm)] = None
    if len({compression for compression, _ in rows}) < 2:
        return []
    each = [
        f"{compression:.3g}-fold ({latent}) in {listed([repr(name) for name in names])}"
        for (compression, latent), names in rows.items()
    ]
    remedy = (
        f" Add latent={max(rows)[1]} to give all rows the same latents." if study.variables else ""
    )
    return [
        f"The rows compress the videos differently: {'; '.join(each)}. More latent values make "
        f"reconstruction easier, so the scores do not compare the networks alone.{remedy}"
    ]


def unequal_given_frames(study: Study, cells: Sequence[Trial]) -> list[str]:
    """A warning if the rows' time strides make them continue clips from different frames."""
    given: dict[str, set[int]] = {}
    for cell in cells:
        for stage, task in cell.runs.items():
            continues = interface_of(task.plain).output == "continuation_scores"
            if continues and (facts := row_facts(study, cell)):
                given.setdefault(stage, set()).add(1 + (task.plain["known"] - 1) * facts.group)
    return [
        f"In stage {stage}, the rows continue clips from {listed(list(map(str, sorted(frames))))} "
        "frames, so their scores do not compare. Set `known` in each row to give the same frames."
        for stage, frames in given.items()
        if len(frames) > 1
    ]


CLOSE = 0.1
"""The share by which parameters may differ and still count as equal. Ours: a step of the width."""


def unequal_parameters(study: Study, cells: Sequence[Trial]) -> list[str]:
    """A warning for each row whose parameters could not be brought near the baseline's."""
    facts = {arm_name(cell.arm): row_facts(study, cell) for cell in cells}
    if (target := facts.get(first := arm_name(study.arm({})))) is None:
        return []
    return [
        f"{name!r} has {ratio:.2g} times the parameters of {first!r}. Only a network's key `width` "
        "is scaled, in steps of eight for each head, so set its size in its file."
        for name, own in facts.items()
        if own is not None and abs((ratio := own.parameters / target.parameters) - 1) > CLOSE
    ]
