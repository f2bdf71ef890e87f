"""The latent statistics of an export: checking, measuring and writing them for diffusers."""

from pathlib import Path

import torch

from pvvae import distributed
from pvvae.addresses import is_remote
from pvvae.config.reading import expected_form, read_object
from pvvae.data.held_out import held_out_clips
from pvvae.data.latents.metadata import STATISTICS, ChannelStatistics, encoder_digest
from pvvae.data.video.pixels import to_pixels
from pvvae.errors import ConfigError, said_of, shown
from pvvae.files import apply_umask, write_json
from pvvae.model import PredictiveVAE
from pvvae.pretrained.checkpoint_weights import read_network
from pvvae.pretrained.inherited import lost_statistics, weight_facts
from pvvae.pretrained.runs import checkpoint_of, load_vae, vae_config
from pvvae.pretrained.scored_runs import latents_run
from pvvae.pretrained.stored_facts import ChannelFacts
from pvvae.pretrained.weight_files import CONFIG
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import read_config, run_of
from pvvae.run.progress import progress
from pvvae.stored.steps import read

LATENTS = ("latents_mean", "latents_std")
"""What pipelines of diffusers normalise latents by, as keys of a VAE's config."""
MEASURED = 32
"""The training clips that an export encodes if it has no statistics. Ours: each has hundreds of
values of every channel, and a large VAE takes seconds for one on a CPU."""


def channel_facts(latents: Path, *, vae: PredictiveVAE, run: Path) -> ChannelFacts:
    """Read the channel statistics of extracted latents, and check that ``vae`` encoded them.

    Args:
        latents: the folder of a run of extract_latents.
        vae: the VAE of ``run``.
        run: may differ from the one whose VAE made the latents, as after decoder fine-tuning.

    Raises:
        ConfigError: if ``latents`` is no such run, unfinished, or of another encoder.
    """
    latents = latents_run(latents)
    plain, path = read_config(latents), latents / "train" / STATISTICS
    if interface_of(plain, latents).output != "latents":
        raise ConfigError(
            f"{latents}: is a run of stage {plain.get('stage')}; name one of extract_latents"
        )
    if not path.is_file():
        raise ConfigError(
            f"{path}: no such file; the latents are missing or unfinished: run "
            "stage extract_latents to its end first"
        )
    maker = plain.get("vae")
    if not isinstance(maker, str):
        raise ConfigError(
            f"{latents}: has latents of another project's VAE, {shown(maker)}, not "
            f"of {run}; name the latents that {run} made"
        )
    facts, other = read("latent_statistics", path), path_in_run(latents, maker)
    is_own = other.resolve() == run.resolve()
    if facts["encoder"]:
        fits = facts["encoder"] == encoder_digest(vae.backbone.encoder)
    else:
        fits = is_own or _same_encoder(load_vae(other), vae)
    if not fits and is_own:
        raise ConfigError(
            f"{latents}: is out of date: the encoder of {run} has changed since it made them; "
            f"redo it with `pvvae train {latents / 'config.yaml'} --overwrite`"
        )
    if not fits:
        raise ConfigError(
            f"{latents}: has latents of another encoder, that of {maker}, not of "
            f"{run}; name the latents that {run} made"
        )
    with expected_form(path):
        mean, std = (tuple(map(float, facts[name])) for name in ("mean", "std"))
        return ChannelFacts(mean, std, f"{int(facts['count'])} clips, {latents}")


def measured_facts(run: Path, vae: PredictiveVAE) -> ChannelFacts | None:
    """Measure the channels on some of a run's training clips; None if it names none.

    Raises:
        ConfigError: if they cannot be read.
    """
    data = read_config(run_of(run)).get("data") or {}
    if not (data.get("train") and data.get("buckets")):
        return None
    shape = min(data["buckets"], key=lambda one: (-one["frames"], one["height"] * one["width"]))
    where = data["train"] if is_remote(data["train"]) else path_in_run(run_of(run), data["train"])
    device = distributed.device()
    backbone, parts = vae.backbone.to(device), list[ChannelStatistics]()
    try:
        clips = held_out_clips(
            where,
            frames=shape["frames"],
            height=shape["height"],
            width=shape["width"],
            limit=MEASURED,
            stride=data.get("frame_stride", 1),
            fps=data.get("fps"),
            partly=True,
        )
        with torch.no_grad(), progress("measuring latents", len(clips)) as bar:
            for clip in clips:
                posterior = backbone.encode(to_pixels(clip.frames).to(device))
                parts.append(ChannelStatistics.of(posterior.mean.cpu(), posterior.logvar.cpu()))
                bar.update()
    except ConfigError as error:
        raise ConfigError(
            f"{run}: its latent statistics cannot be measured on its training clips ({error}); put "
            "those back, pass a run of extract_latents on other clips as --latents, or export the "
            "weights alone with --format safetensors"
        ) from None
    finally:
        backbone.cpu()
    total = sum(parts[1:], parts[0])
    deviation = total.deviation.where(total.deviation > 0, 1.0)  # a constant channel has no scale
    mean, std = tuple(total.mean.tolist()), tuple(deviation.tolist())
    return ChannelFacts(mean, std, f"{total.clips} training clips")


def _same_encoder(one: PredictiveVAE, two: PredictiveVAE) -> bool:
    mine, theirs = one.backbone.encoder.state_dict(), two.backbone.encoder.state_dict()
    return mine.keys() == theirs.keys() and all(
        torch.equal(mine[name], theirs[name]) for name in mine
    )


def export_backbone(
    run: Path, folder: Path, *, step: int | None = None, latents: Path | None = None
) -> int:
    """Write a run's backbone in its original project's format; return its step.

    A run of decoder_finetune leaves the encoder as it was, so its latents keep the mean and
    deviation that the folder in ``init`` had for them. ``latents``, a run of extract_latents,
    supplies measured ones instead. Without either, they are measured on its training clips.

    Raises:
        ConfigError: if its kind of backbone has no format but ours, ``folder`` is no folder, or the
            statistics are unknown and cannot be measured.
    """
    backbone, _ = vae_config(run)
    found = checkpoint_of(run, step)
    prefix = "backbone."
    weights = {
        name.removeprefix(prefix): value
        for name, value in read_network(found.folder, "vae").items()
        if name.startswith(prefix)
    }
    if folder.is_file():
        raise ConfigError(f"{folder}: is a file; name a folder")
    known = weight_facts(run)
    facts = known.latents
    if latents is not None:
        facts = channel_facts(latents, vae=load_vae(run, step=step), run=run)
    elif known.lost_source:
        raise ConfigError(lost_statistics(run, known))
    elif facts is None:
        facts = measured_facts(run, load_vae(run, step=step))
    with said_of(str(run)):
        backbone.export(folder, weights)
    if facts is not None and (folder / CONFIG).is_file():
        statistics = dict(zip(LATENTS, (facts.mean, facts.std), strict=True))
        write_json(folder / CONFIG, read_object(folder / CONFIG) | statistics)
    for path in folder.iterdir():
        if path.is_file():
            apply_umask(path)
    return found.step
