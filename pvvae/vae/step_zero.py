"""A VAE before its first update, with all that is fitted or copied into it."""

from pathlib import Path

from pvvae import config as codec
from pvvae.data.clips import TrainingClips
from pvvae.data.data_facts import crops_planes
from pvvae.model import PredictiveVAE
from pvvae.pretrained.runs import load_run_plugins
from pvvae.run.declarations import interface_of
from pvvae.run.folder import is_run, read_config
from pvvae.vae.config import VAETrainingConfig, build_vae
from pvvae.vae.data_fit import DataFit
from pvvae.vae.teacher import load_teacher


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
    load_run_plugins(run, plain)
    output = interface_of({"stage": plain.pop("stage")}, run).output
    return output, codec.decode(VAETrainingConfig, plain, f"{run}/config.yaml")
