"""The latent statistics that an export carries: checking them, and writing them for diffusers."""

from pathlib import Path

import torch

from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.data.latents.metadata import STATISTICS, encoder_digest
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
from pvvae.run.folder import read_config
from pvvae.run.inputs import in_words
from pvvae.run.outdated import changes_under
from pvvae.run.progress import say

LATENTS = ("latents_mean", "latents_std")
"""What pipelines of diffusers normalise latents by, as keys of a VAE's config."""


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
    facts, other = formats.check(read_object(path), path), path_in_run(latents, maker)
    is_own = other.resolve() == run.resolve()
    if facts.get("encoder"):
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
    if changes := [change for change in changes_under(latents) if change.input.holds != "encoder"]:
        say(f"{latents}: its statistics are out of date: {in_words(changes)}")
    with expected_form(path):
        mean, std = (tuple(map(float, facts[name])) for name in ("mean", "std"))
        return ChannelFacts(mean, std, f"{int(facts['count'])} clips, {latents}")


def _same_encoder(one: PredictiveVAE, two: PredictiveVAE) -> bool:
    mine, theirs = one.backbone.encoder.state_dict(), two.backbone.encoder.state_dict()
    return mine.keys() == theirs.keys() and all(
        torch.equal(mine[name], theirs[name]) for name in mine
    )


def export_backbone(
    run: Path, folder: Path, *, step: int | None = None, latents: Path | None = None
) -> int:
    """Write a run's backbone in its original project's format, and return the checkpoint's step.

    A run of decoder_finetune leaves the encoder as it was, so its latents keep the mean and
    deviation that the folder in ``init`` had for them. ``latents``, a run of extract_latents,
    supplies measured ones instead.

    Raises:
        ConfigError: if its kind of backbone has no format but ours, or ``folder`` is no folder.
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
    with said_of(str(run)):
        backbone.export(folder, weights)
    if facts is not None and (folder / CONFIG).is_file():
        statistics = dict(zip(LATENTS, (facts.mean, facts.std), strict=True))
        write_json(folder / CONFIG, read_object(folder / CONFIG) | statistics)
    for path in folder.iterdir():
        if path.is_file():
            apply_umask(path)
    return found.step
