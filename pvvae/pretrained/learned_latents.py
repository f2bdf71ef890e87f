"""``generator.json``: the latents that a run of stage latte learned, and the VAE that made them.

Without that file, they are looked up in the folder of latents, as long as that still holds the ones
that the run was trained on.
"""

from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

from arch.interface import PeerConfig
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.data.latents.clip_timing import rate_of_latents, rate_of_shards
from pvvae.data.latents.metadata import LatentScale, tile_of_latents
from pvvae.data.latents.shards import LatentDataset
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.pretrained.generator_files import LearnedLatents, latents_of
from pvvae.run.data_seen import DIGITS, LATENTS, data_seen, index_digest
from pvvae.run.fingerprints import found_at, path_in_run, places_of
from pvvae.run.folder import checkpoint_folders, is_run, read_config
from pvvae.run.inputs import GENERATOR
from pvvae.run.own_code import code_of
from pvvae.run.resume import is_accepted
from pvvae.run.trust import check_stored_vae
from pvvae.stored.steps import with_deviations

MEASURED = "latents.json"
"""In a run that encodes while it trains: the scale that it measured before its first step."""


@dataclass(frozen=True, kw_only=True)
class LatentRecord:
    """Everything in ``generator.json``."""

    latents: LearnedLatents
    vae: tuple[str, ...] = ()
    """Paths at which to look for the VAE (see ``places_of``); empty for a peer, or if unknown."""
    peer: PeerConfig | None = None
    captions: str = ""
    """Digest of the captions, in a run with text."""

    def vaes(self, run: Path) -> list[str | PeerConfig]:
        """Candidates for the VAE, the likeliest first."""
        found: list[str | PeerConfig] = [] if self.peer is None else [self.peer]
        if self.vae and not found:
            found += found_at(self.vae, run=run)
        for vae in found:
            check_stored_vae(vae, folder=run)
        return found


def check_same_captions(run: Path, digest: str) -> None:
    """Refuse to resume a run on other captions than it began with, unless they are accepted.

    Raises:
        ConfigError: naming the digest to accept.
    """
    if not (digest and (run / GENERATOR).is_file() and checkpoint_folders(run / "checkpoints")):
        return
    if latent_record(run).captions != digest and not is_accepted(digest, read_config(run)):
        raise ConfigError(
            f"{run}: the captions have changed since it began; choose another run=..., or go on "
            f"anyway: accept_data={digest[:DIGITS]}"
        )


def keep_latents(run: Path, scale: LatentScale, *, captions: str = "") -> None:
    """Record the latents that ``run`` is about to be trained on."""
    record = _looked_up(run, scale)
    if (run / GENERATOR).is_file():
        known = latent_record(run)
        if latents_of(known.latents.scale) == latents_of(scale):  # the clips may have gone since
            is_there = bool(record.vae) and Path(record.vae[-1]).exists()
            record = replace(known, vae=record.vae) if is_there else known
    write_json(run / GENERATOR, codec.encode(replace(record, captions=captions)) | formats.stamp())


def latent_record(run: Path) -> LatentRecord:
    """Describe the latents that a run of stage latte was trained on, and the VAE that made them.

    Raises:
        ConfigError: if it is of another stage, or has no record and its latents are gone.
    """
    plain, path = read_config(run), run / GENERATOR
    if LATENTS not in plain:
        raise ConfigError(
            f"{run} is a run of stage {plain.get('stage')}; sampling needs one of stage latte"
        )
    with code_of(run, plain):  # its recommended solver is known from then on
        if not path.is_file():
            return _looked_up(run, _scale(run, plain[LATENTS]))
    record = formats.check(read_object(path), path)
    with expected_form(path):
        record["latents"] = with_deviations(
            record["latents"], plain, lambda: codec.encode(latents_of(_scale(run, plain[LATENTS])))
        )
    return codec.decode(LatentRecord, record, str(path))


def scale_of(run: Path) -> LatentScale:
    """The latent statistics that a run measured because it encodes its clips during training.

    Raises:
        ConfigError: if it has not measured them yet.
    """
    path = run / MEASURED
    if not path.is_file():
        raise ConfigError(f"{path}: no such file; train this Latte first (pvvae train)")
    with expected_form(path):
        return LatentScale.from_facts(read_object(path))


def _scale(run: Path, latents: Any) -> LatentScale:
    if not isinstance(latents, str):
        return scale_of(run)
    folder = path_in_run(run, latents)
    scale, seen = LatentDataset(folder / "train"), data_seen(run).get(LATENTS)
    if seen is not None and seen != index_digest(folder):
        raise ConfigError(
            f"{run}: {latents} holds other latents than it was trained on, and the release that "
            "trained it kept no copy of their scale; extract them again from the same VAE and clips"
        )
    return scale


def _looked_up(run: Path, scale: LatentScale) -> LatentRecord:
    """The record, from the configs of ``run`` and of the run that extracted its latents."""
    maker, settings = run, read_config(run)[LATENTS]
    if isinstance(settings, str):
        maker = path_in_run(run, settings)
        settings, rate = read_config(maker) if is_run(maker) else {}, rate_of_latents(maker)
    else:
        rate = rate_of_shards(run, settings.get("train"))
    stride, fps = settings.get("frame_stride", 1), settings.get("fps")
    playback = fps or (rate and rate / stride)
    latents = replace(latents_of(scale), frame_stride=stride, fps=fps, playback_fps=playback)
    latents = replace(latents, tile=tile_of_latents(maker))
    vae = settings.get("vae")
    if vae is None:
        return LatentRecord(latents=latents)
    if isinstance(vae, str):
        return LatentRecord(latents=latents, vae=places_of(str(path_in_run(maker, vae)), run=run))
    peer = codec.decode(PeerConfig, vae, "vae")
    if peer.weights and (weights := path_in_run(maker, peer.weights)).exists():
        peer = replace(peer, weights=str(weights.absolute()))
    return LatentRecord(latents=latents, peer=peer)
