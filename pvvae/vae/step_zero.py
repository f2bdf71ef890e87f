"""A VAE before its first update: its fitted or copied weights, and its PCA baseline."""

from functools import cached_property
from pathlib import Path

from torch import Tensor

from arch.interface import Backbone
from pvvae import config as codec
from pvvae import distributed
from pvvae.data.clips import TrainingClips
from pvvae.data.usage import crops_planes
from pvvae.model import PredictiveVAE
from pvvae.pretrained.baseline import FIT_CLIPS, fit_crops, read_baseline, write_baseline
from pvvae.run import checkpoints
from pvvae.run.declarations import interface_of
from pvvae.run.folder import is_run, read_config
from pvvae.run.own_code import code_of
from pvvae.run.progress import say
from pvvae.vae.config import VAETrainingConfig, build_vae
from pvvae.vae.teacher import load_teacher


class DataFit:
    """Fits initial weights and the PCA baseline on the main process; its methods are collective."""

    def __init__(self, backbone: Backbone, data: TrainingClips) -> None:
        self._backbone, self._data = backbone, data

    def initialise(self, saved: Path | None = None) -> None:
        """Fit the backbone's initial weights, unless a checkpoint in ``saved`` will replace
        them."""

        def start() -> dict[str, Tensor]:
            # The training loop reports damaged checkpoints.
            resumes = saved is not None and checkpoints.newest(saved, warn=lambda _: None)
            return {} if resumes else self._start()

        if self._backbone.starts_from_data:
            self._backbone.load_state_dict(distributed.from_main(start), strict=False)

    def baseline(self, run: Path) -> PredictiveVAE | None:
        """The PCA stored in ``run``, which is fitted first if it is not there yet."""

        def stored() -> PredictiveVAE | None:
            if read_baseline(run) is None:
                write_baseline(run, like=self._backbone, clips=self._clips)
            return read_baseline(run)

        return distributed.from_main(stored)

    def _start(self) -> dict[str, Tensor]:
        time, space = self._backbone.stride
        detailed = sum(
            clip[0].numel() for x in self._clips for clip in x if clip.std(dim=(2, 3)).max() > 1e-3
        )
        if detailed < self._backbone.latent_channels * time * space**2:
            say(
                f"{self._data.config.train}: too few clips with any detail to fit the start of the "
                "network; generic smooth patterns fill in. Add videos for a better start"
            )
        return self._backbone.fitted_weights(self._clips)

    @cached_property
    def _clips(self) -> list[Tensor]:
        count = min(FIT_CLIPS, 2 * len(self._data.samples))
        return fit_crops(self._data.preview(count), self._backbone)


def copy_from_teacher(
    vae: PredictiveVAE, config: VAETrainingConfig, *, freeze_encoder: bool
) -> None:
    """Give a student the weights that it takes from its teacher, if it has one."""
    if config.teacher is None:
        return
    teacher = load_teacher(config.teacher)
    if config.init is None:
        vae.backbone.start_from(teacher)
    if freeze_encoder:
        vae.backbone.keep_encoder(teacher)


def untrained_vae(run: Path) -> PredictiveVAE:
    """The VAE of ``run`` at step 0 of its first stage, on the CPU; a collective call.

    ``init`` is followed from run to run. Where it names other weights, those are step 0.

    Raises:
        ConfigError: if one of these runs, or the clips that its start was fitted to, are gone.
    """
    seen = {run.resolve()}
    output, config = _stored(run)
    while (before := config.init_run) is not None and is_run(before):
        if before.resolve() in seen or config.narrower_init is not None:
            break
        seen.add(before.resolve())
        run = before
        output, config = _stored(run)
    vae = build_vae(config)
    if config.init is None and vae.backbone.starts_from_data:
        data = TrainingClips(
            config.data, steps=config.steps, seed=config.seed, planar=crops_planes(run)
        )
        DataFit(vae.backbone, data).initialise()
    copy_from_teacher(vae, config, freeze_encoder=output == "decoder")
    return vae.eval().requires_grad_(False)


def _stored(run: Path) -> tuple[str, VAETrainingConfig]:
    plain = read_config(run)
    with code_of(run, plain):
        output = interface_of({"stage": plain.pop("stage")}, run).output
        return output, codec.decode(VAETrainingConfig, plain, f"{run}/config.yaml")
