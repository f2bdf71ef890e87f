"""Checking that each stage fits what earlier ones will make, before any of them has run.

The check follows networks, encoders, the shapes of latents and their classes along the inputs that
the stages declare. It reports only what is certain, and leaves missing inputs to ``problems.py``.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any

import torch

from arch.interface import Backbone, DenoiserConfig, PeerConfig
from launchers.jobs.command import Command, StageCommand
from launchers.jobs.graph import Job, stage_job
from pvvae import config as codec
from pvvae.data.clip_shape import latent_grid
from pvvae.data.latents.metadata import encoder_digest
from pvvae.data.latents.shards import LatentDataset
from pvvae.data.shards.index import ShardIndex
from pvvae.denoiser.config import DenoiserTrainingConfig, check_latents
from pvvae.denoiser.rollout import check_window, frames_of
from pvvae.errors import ConfigError, prefixed
from pvvae.pretrained.runs import vae_config
from pvvae.pretrained.vae_source import EncodedClips, bare_backbone, open_vae
from pvvae.run.data_seen import value_at
from pvvae.run.folder import is_run, read_config, run_of
from pvvae.run.interface import VAES
from pvvae.run.trust import check_stored_vae
from pvvae.vae.config import VAETrainingConfig
from stages import extract_latents, generate

Vae = str | PeerConfig


@dataclass(frozen=True)
class _Latents:
    name: str
    shape: tuple[int, int, int, int]
    classes: tuple[str, ...] | None
    """None if they are not known yet."""
    vae: Vae | None


def broken_links(jobs: Sequence[Job]) -> Iterator[str]:
    """A line for each job that could not use what it will be given."""
    chain, failed = _Chain(jobs), set()
    for job in jobs:
        if job.plain and not (job.done or job.problem or job.batch in failed):
            try:
                with prefixed(job.name):
                    chain.check(job)
            except ConfigError as error:
                failed.add(job.batch)
                yield str(error)


def with_coming_latents(
    command: StageCommand, commands: Sequence[Command]
) -> tuple[DenoiserConfig, tuple[int, int, int] | None]:
    """A stage's denoiser, and the size (t, h, w) of its latents if ``commands`` will make them."""
    job, jobs = stage_job(command), [stage_job(c) for c in commands if isinstance(c, StageCommand)]
    if (latents := _Chain(jobs)._latents(job.config)) is None:
        return job.config.denoiser, None
    return _fitted(job, latents).denoiser, latents.shape[1:]


class _Chain:
    def __init__(self, jobs: Sequence[Job]) -> None:
        self._coming = {Path(j.name).resolve(): j for j in jobs if j.plain and not j.done}
        self._stored_classes: dict[Path, tuple[str, ...]] = {}
        self._prepared = {
            (job.preparation.out / "train").resolve(): job.preparation
            for job in jobs
            if job.preparation and not job.done
        }
        self._networks: dict[str, Backbone] = {}

    def check(self, job: Job) -> None:
        config = job.config
        for key, one in job.interface.inputs.items():
            wanted = {"encoder": VAES, "generator": ("denoiser",), "latents": ("latents",)}
            kinds = VAES if key in ("vae", "predictor") else wanted.get(one.holds)
            maker = self._maker(value_at(job.plain, key))
            if maker and kinds and maker.interface.output not in (*kinds, "files", "other"):
                raise ConfigError(
                    f"{key}: {maker.name} is a run of {maker.plain['stage']}, which makes no "
                    f"{'VAE' if kinds == VAES else kinds[0]}; name another"
                )
        if isinstance(config, VAETrainingConfig):
            self._check_start(config)
        elif isinstance(config, EncodedClips) and (network := self._network(config.vae)):
            config.grid(network)
        elif isinstance(config, DenoiserTrainingConfig) and (latents := self._latents(config)):
            if self._maker(config.latents):  # the stage itself checks latents that exist
                classes = latents.classes or ()
                check_latents(_fitted(job, latents), latents.shape, classes, name=latents.name)
            if config.early.num:
                self._check_decoder(config.early.vae, latents, key="early.vae")
        elif isinstance(config, generate.Config):
            latte = self._maker(config.latte)
            if latte and (latents := self._latents(latte.config)):
                self._check_decoder(config.vae, latents, key="vae")
                self._check_samples(config, _fitted(latte, latents), latents)

    def _maker(self, name: object) -> Job | None:
        """The job that has yet to make the run, or the checkpoint, of that name."""
        if not isinstance(name, str):
            return None
        path = Path(name).resolve()
        return self._coming.get(path.parent.parent if path.parent.name == "checkpoints" else path)

    def _network(self, vae: Vae | None) -> Backbone | None:
        config = getattr(maker.config, "backbone", None) if (maker := self._maker(vae)) else None
        key = repr(config or vae)
        if vae is not None and key not in self._networks:
            with suppress(Exception):  # a network that needs real tensors may still train
                if config is None:
                    self._networks[key] = bare_backbone(Path(vae) if isinstance(vae, str) else vae)
                else:
                    with torch.device("meta"):
                        self._networks[key] = config.build()
        return self._networks.get(key)

    def _check_start(self, config: VAETrainingConfig) -> None:
        if config.init is None:
            return
        if (maker := self._maker(config.init)) and isinstance(maker.config, VAETrainingConfig):
            source, stored = maker.config.backbone.portable(), maker.plain
        else:
            try:
                source, run = vae_config(Path(config.init))[0], run_of(Path(config.init))
            except ConfigError:
                return
            stored = read_config(run) if is_run(run) else {}
            if Path(config.data.train).resolve() not in self._prepared:
                source = config.backbone.portable()  # the stage's own check compares them
        own = config.backbone.portable()
        if own.can_start_from(source, same_latents=config.keeps_latents):
            own = source
        elif source.latent_channels < own.latent_channels:
            with suppress(ValueError):
                own = own.narrowed(source)
        found = codec.differences(codec.encode(source), codec.encode(own), "backbone")
        if stored.get("discriminator") and config.discriminator:
            wanted = codec.encode(config.discriminator)
            found += codec.differences(stored["discriminator"], wanted, "discriminator")
        if found:
            raise ConfigError(
                f"init: {config.init} has another network ({found[0]}); give both the same value"
            )

    def _latents(self, config: Any) -> _Latents | None:
        name = getattr(config, "latents", None)
        with suppress(ConfigError):
            if (maker := self._maker(name)) and isinstance(maker.config, extract_latents.Config):
                making = maker.config
                if network := self._network(making.vae):
                    shape = network.latent_channels, *making.grid(network)
                    return _Latents(maker.name, shape, self._classes(making.train), making.vae)
            elif isinstance(name, str) and not maker:
                stored, vae = LatentDataset(Path(name, "train")), read_config(Path(name)).get("vae")
                check_stored_vae(vae, folder=Path(name))
                vae = codec.decode(PeerConfig, vae, "vae") if isinstance(vae, dict) else vae
                return _Latents(name, stored.shape, stored.classes, vae)
        return None

    def _classes(self, shards: str) -> tuple[str, ...] | None:
        if preparation := self._prepared.get(path := Path(shards).resolve()):
            return preparation.classes
        with suppress(ConfigError):
            if path.is_dir() and not self._maker(str(path.parent)):
                if path not in self._stored_classes:
                    self._stored_classes[path] = tuple(ShardIndex.open(shards, cut=True).classes)
                return self._stored_classes[path]
        return None

    def _encoder(self, vae: Vae) -> Vae:
        """The VAE that trains this one's encoder, which fine-tuning a decoder leaves unchanged."""
        for _ in self._coming:
            if not (maker := self._maker(vae)) or maker.interface.output != "decoder":
                break
            vae = getattr(maker.config, "teacher", None) or maker.plain.get("init") or vae
        return vae

    def _check_decoder(self, vae: Vae | None, latents: _Latents, *, key: str) -> None:
        if vae is None or latents.vae is None:
            return
        encoders = self._encoder(vae), self._encoder(latents.vae)
        one, other = map(self._maker, encoders)
        is_same = one is other
        if not (one or other) and encoders[0] != encoders[1]:
            with suppress(ConfigError):
                is_same = len({encoder_digest(open_vae(e).backbone.encoder) for e in encoders}) == 1
        if not is_same:
            raise ConfigError(
                f"{key}: {_named(vae)} has another encoder than {_named(latents.vae)}, whose "
                f"latents Latte learns; name that VAE, or a decoder_finetune that starts from it"
            )

    def _check_samples(
        self, config: generate.Config, latte: DenoiserTrainingConfig, latents: _Latents
    ) -> None:
        if latents.classes is not None:
            learned = latents.classes if latte.denoiser.num_classes else ()
            for name in sorted(set(config.classes) - set(learned)):
                known = ", ".join(learned) or "none"
                raise ConfigError(f"classes: Latte will learn no class {name!r}; it learns {known}")
            if config.sampler.guidance != 1 and not (
                (learned or latte.text) and latte.label_dropout
            ):
                raise ConfigError(
                    "sampler.guidance: needs a Latte with classes or text, and with label_dropout; "
                    "set it to 1"
                )
        if config.prompts and not latte.text:
            raise ConfigError("prompts: Latte will learn no text; add text=true, or leave them out")
        if config.known:
            check_window(config.known, groups=latents.shape[1])
            if not latte.history:
                raise ConfigError("known: Latte will not learn to continue; set its history=0.2")
        if network := self._network(latents.vae):
            frames, space = frames_of(latents.shape[1], network), network.stride.space
            clip = config.frames or frames, config.height or space, config.width or space
            groups = latent_grid(network, clip=clip)[0]
            if not config.known and latte.denoiser.fixed_groups not in (None, groups):
                raise ConfigError(f"frames: this denoiser makes {frames} at once; set that number")


def _fitted(job: Job, latents: _Latents) -> DenoiserTrainingConfig:
    """A denoiser's config, with the values that it will take from its latents."""
    assert isinstance(job.command, StageCommand)
    config: DenoiserTrainingConfig = job.config
    stated = codec.apply_values(codec.read_yaml(job.command.config), job.command.sets)["denoiser"]
    classes = 0 if config.text else len(latents.classes or ())
    taken = {
        "latent_channels": latents.shape[0],
        "groups": latents.shape[1],
        "num_classes": classes,
    }
    left = {key for key in taken if stated.get(key) is None and "like" not in stated}
    left |= {"num_classes"} if latents.classes is None else set()
    keys: dict[str, Any] = {
        f.name: taken[f.name] for f in fields(config.denoiser) if f.name in left
    }
    return replace(config, denoiser=replace(config.denoiser, **keys))


def _named(vae: Vae) -> str:
    return vae if isinstance(vae, str) else vae.weights or vae.name
