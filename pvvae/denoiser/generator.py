"""A generator: a trained denoiser with its metadata and VAE, from a run, export or the box."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path

import torch

from arch import registry
from arch.interface import Backbone, Denoiser, PeerConfig
from pvvae import config as codec
from pvvae.data.latent_scale import LatentScale, encoder_digest
from pvvae.data.video.video import SAMPLE_FPS
from pvvae.denoiser.latte_latents import check_decoder, check_guided, latte_vaes
from pvvae.denoiser.plugins import SolverConfig
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import frames_of, learned_groups
from pvvae.errors import ConfigError, quoted
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import located
from pvvae.pretrained.denoisers import generator_facts, load_denoiser
from pvvae.pretrained.generator_facts import GeneratorFacts
from pvvae.pretrained.pipeline_folder import is_pipeline
from pvvae.pretrained.runs import load_vae
from pvvae.pretrained.scored_runs import scored_generator
from pvvae.pretrained.text_encoder import TextConfig, TextEncoder
from pvvae.pretrained.vae_source import open_vae
from pvvae.run.folder import checkpoint_folders, is_run, step_of_folder
from pvvae.run.progress_bar import say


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
        """Names of its labels; none if it was trained without."""
        return self.facts.classes if self.facts.denoiser.num_classes else ()

    @property
    def fps(self) -> float:
        """Playback frame rate of its samples."""
        return self.facts.playback_fps or SAMPLE_FPS

    @cached_property
    def sampler(self) -> SamplerConfig:
        """The recommended sampler, with the default solver if its own is a plugin that is absent.

        Exports hold only the name and the keys of a solver, and never its code.
        """
        settings = dict(self.facts.sampler)
        method = settings.get("method")
        name = method.get("name") if isinstance(method, dict) else method
        if isinstance(name, str) and name not in registry.names(SolverConfig):
            del settings["method"]
            say(
                f"{self.name}: recommends the solver {quoted(name)}, whose plugin is not loaded, "
                f"so {SamplerConfig.method} is used; name its file with --plugins, or plugins= in "
                "Python"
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

    def say_if_drifting(self, frames: int, backbone: Backbone) -> None:
        """Say that a rollout of ``frames`` drifts, if it is over three training clips long."""
        window = frames_of(self.facts.shape[1], backbone)
        if frames > 3 * window:
            say(
                f"{frames} frames are made in windows of {window}, each from the last; long videos "
                "drift in colour and lose detail"
            )

    def say_if_unlearned(self, groups: int, backbone: Backbone) -> None:
        """Say what happens to a beginning of ``groups`` if training never gave that many."""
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
        """Its network; see :func:`load_denoiser`."""
        return load_denoiser(Path(self.name), step=step, average=average and self.average)

    def text_encoder(self, device: torch.device | None = None) -> TextEncoder:
        """The encoder of its prompts, on ``device`` or as it is stored.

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
        """Its VAE, or ``other``, which must have the same encoder.

        Raises:
            ConfigError: beginning with ``key``, if that VAE is gone or has another encoder.
        """
        if other is None:
            return self.own_vae(key=key)[1]
        vae, scale = open_vae(other), self.facts.scale
        if not scale.encoder and not is_run(located(self.name)):
            scale.encoder = encoder_digest(self.own_vae(key=key)[1].backbone.encoder)
        check_decoder(vae, scale, key=key, name=other if isinstance(other, str) else other.name)
        return vae

    def vae_with_source(
        self, other: str | PeerConfig | None
    ) -> tuple[str | PeerConfig, PredictiveVAE]:
        """The result of :meth:`vae`, preceded by what it was opened from."""
        return self.own_vae() if other is None else (other, self.vae(other))

    def own_vae(self, *, key: str = "vae") -> tuple[str | PeerConfig, PredictiveVAE]:
        """The source of its fine-tuned VAE or of the one that made its latents, and that VAE.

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
                found = next((v for v in _versions(source) if self._is_decoded_by(v[1])), None)
            except ConfigError as error:
                problem, found = f"its VAE does not open ({error})", None
            if found is not None:
                step, vae = found
                if step is not None:
                    say(
                        f"{name}: has trained on; decoding with step {step}, which made the latents"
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
    return replace(generator, facts=facts, decoder=vae, average=scored.average)


def _versions(source: str | PeerConfig) -> Iterator[tuple[int | None, PredictiveVAE]]:
    """Yield a VAE's latest weights, then each earlier checkpoint that its run has kept."""
    yield None, open_vae(source)
    if isinstance(source, str):
        for folder in checkpoint_folders(Path(source) / "checkpoints")[-2::-1]:
            yield step_of_folder(folder), load_vae(Path(source), step=step_of_folder(folder))
