"""A generator is a trained denoiser with its metadata and its VAE. This loads and exports one."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import torch

from arch import registry
from arch.interface import Backbone, Denoiser, PeerConfig
from pvvae import config as codec
from pvvae.data.latents.metadata import LatentScale, encoder_digest
from pvvae.data.video.video import SAMPLE_FPS
from pvvae.denoiser.latte_latents import check_decoder, check_guided, latte_vaes
from pvvae.denoiser.plugins import SolverConfig
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import frames_of, learned_groups
from pvvae.errors import ConfigError, quoted
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import located
from pvvae.pretrained.checkpoint_weights import is_young_in_study
from pvvae.pretrained.denoisers import generator_facts, load_denoiser
from pvvae.pretrained.generator_files import FileRecord, GeneratorFacts, is_pipeline, write_pipeline
from pvvae.pretrained.runs import trained_frames, trained_sizes, vae_config
from pvvae.pretrained.scored_runs import scored_generator
from pvvae.pretrained.text_encoder import TextConfig, TextEncoder
from pvvae.pretrained.vae_folder import AutoencoderConfig, describe
from pvvae.pretrained.vae_source import open_vae, vae_versions
from pvvae.run.fingerprints import places_of
from pvvae.run.folder import is_run, run_of, step_of_folder
from pvvae.run.progress import say
from pvvae.vae.predictor import prediction_facts

# --- Loading


@dataclass(frozen=True, kw_only=True)
class Sampleable:
    """A generator's metadata, and checks of what it can sample."""

    name: str
    """Its name in messages."""
    facts: GeneratorFacts

    @cached_property
    def scale(self) -> LatentScale:
        """Size and normalisation of its latents."""
        return self.facts.scale

    @property
    def classes(self) -> tuple[str, ...]:
        """The generator's class names; empty if it was trained without classes."""
        return self.facts.classes if self.facts.denoiser.num_classes else ()

    @property
    def fps(self) -> float:
        """Playback frame rate of its samples."""
        return self.facts.playback_fps or SAMPLE_FPS

    @cached_property
    def sampler(self) -> SamplerConfig:
        """The recommended sampler.

        Raises:
            ConfigError: if its solver is a plugin that is not loaded. Exports hold only the name
                and the keys of a solver, and never its code.
        """
        settings = dict(self.facts.sampler)
        method = settings.get("method")
        name = method.get("name") if isinstance(method, dict) else method
        if isinstance(name, str) and name not in registry.names(SolverConfig):
            raise ConfigError(
                f"{self.name}: recommends the solver {quoted(name)}, whose plugin is not loaded; "
                "name its file with --plugins (plugins= in Python), or choose another solver with "
                "`pvvae sample --method euler`"
            )
        return codec.decode(SamplerConfig, settings, f"{self.name}: sampler")

    def text_config(self, *, key: str) -> TextConfig:
        """Its text encoder's config; ConfigError, prefixed with ``key``, if it has none."""
        if self.facts.text is None:
            raise ConfigError(
                f"{key}: {self.name} was trained without text; train a Latte with text.model=NAME "
                "on clips that have captions"
            )
        return self.facts.text

    def check_guidance(self, *, key: str) -> None:
        """Raise ConfigError, prefixed with ``key``, unless it was trained with the null label."""
        check_guided(self.facts, name=self.name, key=key)

    def check_groups(self, groups: int, backbone: Backbone, *, key: str) -> None:
        """Raise ConfigError, prefixed with ``key``, unless it can generate ``groups`` at once."""
        own = self.facts.denoiser.fixed_groups
        if own is not None and own != groups:
            remedy = "roll it out with known=1" if self.facts.history else "train one with history"
            raise ConfigError(
                f"{key}: {self.name} generates {frames_of(own, backbone)} frames at once; for "
                f"{frames_of(groups, backbone)}, {remedy}"
            )

    def check_history(self, *, key: str) -> None:
        """Raise ConfigError, prefixed with ``key``, unless it can continue a video."""
        if not self.facts.history:
            raise ConfigError(
                f"{key}: {self.name} was trained with history: 0, so it cannot continue a video; "
                "train one with history=0.2 or more"
            )

    def say_if_unlearned(self, groups: int, backbone: Backbone) -> None:
        """Warn if the generator was not trained to continue from this number of groups."""
        learned = self.facts.history_groups
        if learned is None or groups in learned:
            return
        used = learned_groups(groups, learned)
        then = "expect poor videos"
        if used != groups:
            then = f"it continues from the last {frames_of(used, backbone)}"
        frames = " or ".join(str(frames_of(count, backbone)) for count in learned)
        say(
            f"{self.name} has learned to continue from {frames} frames, not from "
            f"{frames_of(groups, backbone)}; {then}"
        )


@dataclass(frozen=True, kw_only=True)
class Generator(Sampleable):
    """A stored generator, whose weights are loaded on demand."""

    decoder: Path | None = None
    """A fine-tuned VAE that decodes in place of the one that made the latents."""
    average: bool = True
    """Whether it is meant to be used with its averaged weights."""

    def denoiser(self, *, step: int | None = None, average: bool = True) -> Denoiser:
        """Load the generator's denoiser; see :func:`load_denoiser`."""
        return load_denoiser(Path(self.name), step=step, average=average and self.average)

    def text_encoder(self, device: torch.device | None = None) -> TextEncoder:
        """Load the generator's text encoder, on ``device`` if one is given.

        Raises:
            ConfigError: if it takes no prompts, or the encoder is not available.
        """
        config, folder = self.text_config(key="prompts"), located(self.name)
        if is_pipeline(folder):
            config = replace(config, model=str(folder))
        encoder = TextEncoder.open(config, device=device)
        if encoder.channels != (learned := self.facts.denoiser.text_channels):
            raise ConfigError(
                f"{self.name}: learned text of {learned} channels, but {config.model} now gives "
                f"{encoder.channels}; restore the encoder that it was trained with"
            )
        return encoder

    def vae(self, other: str | PeerConfig | None = None, *, key: str = "vae") -> PredictiveVAE:
        """Load the generator's VAE, or ``other``, which must have the same encoder.

        Raises:
            ConfigError: beginning with ``key``, if that VAE is gone or has another encoder.
        """
        if other is None:
            return self.own_vae(key=key)[1]
        vae, scale = open_vae(other), self.facts.scale
        if not scale.encoder and not is_run(located(self.name)):
            _, original = replace(self, decoder=None).own_vae(key=key)
            scale.encoder = encoder_digest(original.backbone.encoder)
        check_decoder(vae, scale, key=key, name=other if isinstance(other, str) else other.name)
        return vae

    def vae_with_source(
        self, other: str | PeerConfig | None
    ) -> tuple[str | PeerConfig, PredictiveVAE]:
        """Load a VAE as :meth:`vae` does, and return (its path or peer config, the VAE)."""
        return self.own_vae() if other is None else (other, self.vae(other))

    def own_vae(self, *, key: str = "vae") -> tuple[str | PeerConfig, PredictiveVAE]:
        """Return (source, VAE) for the fine-tuned VAE, or else the one that made the latents.

        If the VAE has been trained further since, this loads the checkpoint that made the latents.

        Raises:
            ConfigError: beginning with ``key``, if that VAE is gone.
        """
        if self.decoder is not None:
            return str(self.decoder), self.vae(str(self.decoder), key=key)
        problem = "does not say which VAE made its latents"
        for source in latte_vaes(Path(self.name)):
            name = source if isinstance(source, str) else source.name
            problem = f"the encoder of {name} has changed since it made the latents"
            try:
                found = next((v for v in vae_versions(source) if self._is_decoded_by(v[1])), None)
            except ConfigError as error:
                problem, found = f"its VAE does not open ({error})", None
            if found is not None:
                checkpoint, vae = found
                if checkpoint is not None and run_of(checkpoint).resolve() != Path(name).resolve():
                    source = str(run_of(checkpoint))  # a run that has been replaced
                if checkpoint is not None:
                    say(
                        f"{name}: has trained on or been replaced; decoding with step "
                        f"{step_of_folder(checkpoint)}, which made the latents ({checkpoint})"
                    )
                return source, vae
        raise ConfigError(
            f"{key}: {self.name}: {problem}; name a copy or a decoder_finetune of the VAE that "
            "made them, with --vae or vae="
        )

    def _is_decoded_by(self, vae: PredictiveVAE) -> bool:
        if vae.backbone.latent_channels != self.scale.channels:
            return False
        return not self.scale.encoder or self.scale.encoder == encoder_digest(vae.backbone.encoder)


def open_generator(source: str | Path) -> Generator:
    """The generator of a run of stage latte, of an export, of ``box:NAME`` or ``hub:OWNER/NAME``.

    Raises:
        ConfigError: if ``source`` holds none.
    """
    return Generator(name=str(source), facts=generator_facts(Path(source)))


def open_as_scored(source: str | Path, *, vae: Path | None = None) -> Generator:
    """Like :func:`open_generator`, but with the decoder that its samples were scored with.

    ``source`` may also be a pipeline's folder, which gives its sampler too. ``vae`` replaces the
    decoder.
    """
    scored = scored_generator(Path(source))
    generator = open_generator(scored.latte)
    facts = replace(generator.facts, sampler=scored.sampler or generator.facts.sampler)
    if vae is None and scored.vae is not None:
        own = [Path(one).resolve() for one in latte_vaes(scored.latte) if isinstance(one, str)]
        if scored.vae.resolve() not in own:
            try:
                if scored.sampler is None:  # no report vouches for it
                    generator.vae(str(scored.vae))
                vae = scored.vae
                say(f"{scored.latte}: decoding with {vae}")
            except ConfigError as error:
                say(f"{scored.latte}: its fine-tuned decoder is left out: {error}")
    average = scored.average and not is_young_in_study(Path(scored.latte))
    return replace(generator, facts=facts, decoder=vae, average=average)


# --- Choosing classes


def class_choices(generator: Sampleable, asked: Sequence[str]) -> list[int]:
    """Labels to draw from: those of ``asked`` in its order, or all that were learned.

    Raises:
        ConfigError: for a class that the generator did not learn.
    """
    classes = generator.classes
    names = [classes[i] for i in generator.scale.learned] if classes else []
    unknown = [name for name in asked if name not in names]
    if unknown:
        known = ", ".join(names) or f"none, for {generator.name} learned without classes"
        what = "no clip was learned of" if unknown[0] in classes else "no class is called"
        raise ConfigError(f"classes: {what} {unknown[0]!r}; known: {known}")
    return [classes.index(name) for name in asked or names]


def continued_label(
    generator: Sampleable, own: str | None, *, asked: Sequence[str], where: str
) -> int:
    """The label under which a clip is continued. It is never drawn at random.

    Args:
        generator: continues the clip.
        own: the clip's class. If the generator has not learned it, the null label is used.
        asked: a single class overrides the clip's own; of several, the clip's must be one.
        where: the clip, for messages.

    Raises:
        ConfigError: if that leaves no label.
    """
    if not generator.classes:
        return 0
    if len(asked) == 1:
        return generator.classes.index(asked[0])
    if own in (asked or generator.classes) and own not in generator.facts.empty_classes:
        return generator.classes.index(own)
    if asked:
        raise ConfigError(f"classes: {where} is of none of them; name one class for all, or none")
    if not generator.facts.null_label:
        raise ConfigError(
            f"classes: {generator.name} was trained with label_dropout: 0, so it needs a class, "
            f"and {where} has none that it knows; name one"
        )
    return len(generator.classes)


def split_classes(text: str, known: Sequence[str]) -> tuple[str, ...]:
    """The names in a comma-separated list, where ``known`` names may contain commas."""
    pieces, names = text.split(","), []
    while pieces:
        joined = (n for n in range(len(pieces), 0, -1) if ",".join(pieces[:n]) in known)
        count = next(joined, 1)
        names.append(",".join(pieces[:count]))
        pieces = pieces[count:]
    return tuple(name for name in names if name)


# --- Exporting


def export_generator(
    generator: Generator,
    folder: Path,
    *,
    step: int | None = None,
    average: bool = True,
) -> AutoencoderConfig:
    """Write a generator as a diffusers pipeline, and return the config of its VAE.

    Args:
        generator: the generator to export.
        folder: the output folder.
        step: the step of the checkpoint to export; None means the newest.
        average: whether to take a run's averaged weights.

    Raises:
        ConfigError: if the VAE is gone, has another encoder, or is another project's.
    """
    if folder.is_file():
        raise ConfigError(f"{folder}: is a file; name a folder")
    source, network = generator.own_vae(key="--vae")
    if not isinstance(source, str):
        raise ConfigError(
            f"{generator.name}: its VAE is {source.name}, whose code is another project's; export "
            "the denoiser alone, to a .safetensors file"
        )
    facts = generator.facts
    if not facts.data_std:
        say(
            f"{generator.name}: the deviations of its latents are unknown, so the exported VAE has "
            "latents_mean 0 and latents_std 1; the pipeline does not use them"
        )
    config = describe(
        network,
        vae_config(Path(source))[0],
        mean=facts.mean if facts.data_std else None,
        std=facts.data_std,
        measured_on="the generator's training clips" if facts.data_std else None,
        trained_frames=trained_frames(Path(source)),
        trained_sizes=trained_sizes(Path(source)),
    ).with_prediction(prediction_facts(Path(source)))
    if facts.text is not None and Path(facts.text.model).is_absolute():  # the export has a copy
        facts = replace(facts, text=replace(facts.text, model=Path(facts.text.model).name))
    write_pipeline(
        folder,
        # No digest: the pipeline may be saved again in another precision.
        facts=replace(facts, encoder="", denoiser=facts.denoiser.portable()),
        weights=generator.denoiser(step=step, average=average).state_dict(),
        vae=network,
        vae_config=config,
        text_encoder=None if facts.text is None else generator.text_encoder(),
    )
    return config


def generator_metadata(run: Path, *, out: Path) -> dict[str, str]:
    """Metadata with which the denoiser of ``run`` can sample from the file ``out``."""
    try:
        generator = open_as_scored(run)
        own = next(iter(latte_vaes(Path(generator.name))), None)
        facts, vae = generator.facts, own if generator.decoder is None else str(generator.decoder)
    except ConfigError as error:
        say(f"{out}: has only the weights, and cannot sample: {error}")
        return {}
    if isinstance(vae, str):
        vae = places_of(vae, run=out.parent)[0]
    return FileRecord(facts=facts, vae=vae).metadata()
