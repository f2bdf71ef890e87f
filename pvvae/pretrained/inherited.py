"""Facts that travel with a VAE's weights: its latent statistics and its training clips' shapes.

A run copies them from ``init`` into ``inherited.json`` when it begins, so an export needs nothing
but the run. What an earlier release did not copy is looked up along the chain of ``init``.
"""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.pretrained.box import HUB, located, resolve_vae
from pvvae.pretrained.stored_facts import (
    METADATA,
    TRAINED_FRAMES,
    Sizes,
    WeightFacts,
    file_facts,
    folder_facts,
)
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import INHERITED, read_config, run_of
from pvvae.stored.steps import with_trained_sizes


def inherited_from(init: str | None, *, frozen_encoder: bool) -> dict[str, Any] | None:
    """The content of ``inherited.json`` for a run that starts from ``init``, if that exists."""
    if init is None or not (source := located(init)).exists():
        return None
    facts = weight_facts(source)
    if facts.lost_source and frozen_encoder:
        return None  # keep looking for it: the user may put it back
    return dict(codec.encode(_after_training(facts, frozen_encoder=frozen_encoder)))


def weight_facts(source: Path, *, seen: tuple[Path, ...] = ()) -> WeightFacts:
    """A VAE's latent statistics and training clip sizes, from a run, any export or ``box:NAME``."""
    kind, path = resolve_vae(source)
    source = run_of(path)
    if source.resolve() in seen:
        return WeightFacts()
    if kind == "run":
        return _of_run(source, (*seen, source.resolve()))
    if kind == "export" and source.is_dir():
        return folder_facts(source)
    if source.is_file():
        return file_facts(source)
    return WeightFacts(lost_source=None if source.exists() else str(source))


def file_metadata(facts: WeightFacts) -> dict[str, str]:
    """Metadata for an exported safetensors file: its version stamp and ``facts``."""
    return {METADATA: json.dumps(codec.encode(facts) | formats.stamp())}


def lost_statistics(run: Path, facts: WeightFacts) -> str:
    """The message that a run's latent statistics are unknown, as its encoder's source is gone."""
    return (
        f"{run}: latents_mean and latents_std are unknown, because its encoder came from "
        f"{facts.lost_source}, which is gone; put that back, or pass a run of extract_latents "
        "as --latents"
    )


def _after_training(facts: WeightFacts, *, frozen_encoder: bool) -> WeightFacts:
    return facts if frozen_encoder else replace(facts, latents=None, lost_source=None)


def _of_run(run: Path, seen: tuple[Path, ...]) -> WeightFacts:
    plain, facts = read_config(run), WeightFacts()
    with expected_form(run / "config.yaml"):
        frozen = interface_of(plain, run).output == "decoder"
        if (run / INHERITED).is_file():
            kept = with_trained_sizes(
                read_object(run / INHERITED), lambda: _of_init(run, plain, seen)
            )
            facts = codec.decode(WeightFacts, kept, str(run / INHERITED))
        elif plain.get("init"):
            facts = weight_facts(path_in_run(run, plain["init"]), seen=seen)
            facts = _after_training(facts, frozen_encoder=frozen)
        buckets = value_at(plain, "data.buckets") or ()
        own = max((int(bucket["frames"]) for bucket in buckets), default=TRAINED_FRAMES)
        frames = max(own, facts.trained_frames)
        # Images do not teach a Transformer to attend over a video of their size.
        sized = [one for one in buckets if "height" in one and (one["frames"] > 1 or frames == 1)]
        sizes = {(int(one["height"]), int(one["width"])) for one in sized}
    before = set(facts.trained_sizes if facts.trained_frames > 1 or frames == 1 else ())
    if plain.get("teacher") and before and sizes:  # a new decoder has seen only this run's sizes
        sizes = {(min(h, y), min(w, x)) for h, w in sizes for y, x in before} if frozen else sizes
    elif frozen and before:  # the encoder has not seen this run's sizes
        sizes = before
    else:
        sizes |= before
    return replace(facts, trained_frames=frames, trained_sizes=tuple(sorted(sizes)))


def _of_init(run: Path, plain: dict[str, Any], seen: tuple[Path, ...]) -> Sizes:
    """The training sizes of the weights that a run began with, if those are still on this disk."""
    init = plain.get("init")
    if isinstance(init, str) and not init.startswith(HUB):
        return weight_facts(path_in_run(run, init), seen=seen).trained_sizes
    return ()
