"""Loading VAEs and discriminators from runs and exports, without DeepSpeed."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path
from typing import Any

from torch import Tensor, nn

from arch.interface import BackboneConfig, DiscriminatorConfig
from pvvae import config as codec
from pvvae.errors import ConfigError, said_of
from pvvae.model import Pad, PredictiveVAE
from pvvae.pretrained.box import resolve_vae
from pvvae.pretrained.checkpoint_weights import open_network, read_network
from pvvae.pretrained.inherited import weight_facts
from pvvae.pretrained.stored_facts import Sizes
from pvvae.pretrained.vae_folder import WEIGHTS, read_folder, read_published_config
from pvvae.pretrained.weight_files import LazyTensors, fill, inflate, open_tensors, read_tensors
from pvvae.run import checkpoints
from pvvae.run.checkpoints import Checkpoint
from pvvae.run.completeness import FINISHED, lost_file, lost_weights
from pvvae.run.folder import read_config, run_of, step_of_folder
from pvvae.run.own_code import check_arch, code_of
from pvvae.run.progress import say


def checkpoint_of(run: Path, step: int | None = None) -> Checkpoint:
    """The newest good checkpoint of a run, or that of one step.

    Raises:
        ConfigError: if ``run`` is no run folder or has none.
    """
    if run_of(run) != run:
        if step not in (None, step_of_folder(run)):
            raise ConfigError(f"{run}: is not of step {step}; name its run, or leave the step out")
        read_config(run_of(run))
        return checkpoints.at_step(run.parent, step_of_folder(run))
    read_config(run)
    if step is not None:
        return checkpoints.at_step(run / "checkpoints", step)
    if lost := lost_weights(run):
        raise ConfigError(
            f"{run}: its weights are lost, since {lost} is missing; restore it, or delete "
            f"{run / FINISHED} and train the run again"
        )
    if lost := lost_file(run):
        say(f"{run}: {lost} is missing; `pvvae train {run / 'config.yaml'}` makes it again")
    found = checkpoints.newest(run / "checkpoints", warn=say)
    if found is None:
        raise ConfigError(f"{run}: this run has no checkpoint yet; train it first (pvvae train)")
    return found


def load_vae(run: Path, *, step: int | None = None) -> PredictiveVAE:
    """The trained VAE of a run, in fp32, in evaluation mode, on the CPU.

    Args:
        run: anything that ``resolve_vae`` finds.
        step: the step of the checkpoint; None means the newest.

    Raises:
        ConfigError: if the run holds no VAE.
    """
    kind, run = resolve_vae(run)
    if kind == "export":
        if step is not None:
            raise ConfigError(f"{run}: has only one set of weights; name its run to choose a step")
        return read_folder(run)[0].float().requires_grad_(False)
    backbone, pad = vae_config(run)
    check_arch(run)
    with said_of(str(run)):
        vae = PredictiveVAE(backbone.build(), pad=pad)
    load_vae_weights(vae, backbone, run=run, step=step)
    return vae.eval().requires_grad_(False)


def vae_config(run: Path) -> tuple[BackboneConfig, Pad]:
    """The backbone config and kind of latent padding of any VAE that :func:`load_vae` accepts.

    Raises:
        ConfigError: if it holds no VAE.
    """
    kind, run = resolve_vae(run)
    if kind == "export":
        facts = read_published_config(run)
        return facts.backbone.portable(), facts.pad
    run = run_of(run)
    plain = read_config(run)
    if "backbone" not in plain:
        raise ConfigError(
            f"{run}: a run of stage {plain.get('stage')} holds no VAE; name one of image_pretrain, "
            "predictive or decoder_finetune"
        )
    return _backbone(run, plain), codec.decode(Pad, plain.get("pad"), f"{run}: pad")  # type: ignore[arg-type]


def trained_frames(run: Path) -> int:
    """Frames of the longest clips that the VAE of a run, or of a published folder, learned from.

    Earlier stages count too, since the decoder may have been fine-tuned on shorter clips. If no
    length is recorded, the result is the paper's 17.

    Raises:
        ConfigError: if ``run`` is neither, or its config is damaged.
    """
    kind, run = resolve_vae(run)
    if kind == "export":
        return read_published_config(run).trained_frames
    read_config(run_of(run))  # refuses a path that holds no run
    return weight_facts(run).trained_frames


def trained_sizes(run: Path) -> Sizes:
    """Heights and widths of the crops that the VAE of a run or an export was trained on.

    The result is empty for an export that was written before pvvae 0.6.0.
    """
    return weight_facts(run).trained_sizes


def _backbone(run: Path, plain: dict[str, Any]) -> BackboneConfig:
    """The network of a run's config."""
    with code_of(run, plain):
        try:
            return codec.decode(BackboneConfig, plain["backbone"], "backbone").portable()
        except ConfigError as error:
            raise ConfigError(
                f"{run}: another version made it, or it is damaged; {error}"
            ) from None


def load_vae_weights(
    vae: PredictiveVAE, backbone: BackboneConfig, *, run: Path, step: int | None = None
) -> None:
    """Fill ``vae`` with a run's weights, of its newest checkpoint or of ``step``.

    Raises:
        ConfigError: if that run trained another backbone.
    """
    check_vae_run(backbone, run)
    found = checkpoint_of(run, step).folder
    fill(vae, _with_pad(vae, open_network(found, "vae")), where=f"{found}/vae")


def check_vae_run(backbone: BackboneConfig, run: Path) -> None:
    """Refuse a run or an export of another backbone, before its weights are read.

    Raises:
        ConfigError: naming the first key that differs; if the run holds no VAE.
    """
    found, wanted = (codec.encode(one.portable()) for one in (vae_config(run)[0], backbone))
    require_same(run, "backbone", found, wanted)


def load_published(vae: PredictiveVAE, backbone: BackboneConfig, folder: Path) -> None:
    """Fill ``vae`` with the weights of a folder that ``Autoencoder.save_pretrained`` wrote.

    Raises:
        ConfigError: if they are another backbone's.
    """
    check_vae_run(backbone, folder)
    fill(vae, _with_pad(vae, open_tensors(folder / WEIGHTS)), where=str(folder / WEIGHTS))


def _with_pad(vae: PredictiveVAE, weights: Mapping[str, Tensor]) -> LazyTensors:
    """Drop the stored pad if ``vae`` has none, and keep its fresh pad if none is stored."""
    fitted = LazyTensors({name: partial(weights.__getitem__, name) for name in weights})
    if vae.pad is None:
        fitted.readers.pop("pad", None)  # a stage may change the pad, as in Table 6
    elif "pad" not in weights:
        fitted.readers["pad"] = vae.pad.detach().clone
    return fitted


def load_vae_file(vae: PredictiveVAE, path: Path) -> None:
    """Fill ``vae`` with a file's weights, those of an image VAE inflated; a pad may be missing.

    Raises:
        ConfigError: if the file holds no weights, or others than ``vae`` has.
    """
    wanted = vae.state_dict()
    weights = inflate(_of_backbone(read_tensors(path)), wanted)
    fill(vae, _with_pad(vae, weights), where=str(path))


def _of_backbone(weights: dict[str, Tensor]) -> dict[str, Tensor]:
    """Add the prefix ``backbone.`` if these are the weights of a bare backbone."""
    if any(name.startswith("backbone.") for name in weights):
        return weights
    return {f"backbone.{name}": tensor for name, tensor in weights.items()}


def load_discriminator_weights(
    network: nn.Module, config: DiscriminatorConfig, *, run: Path
) -> None:
    """Fill ``network`` with a run's discriminator; leave it fresh if that run trained without one.

    Raises:
        ConfigError: if that run trained another discriminator.
    """
    found = read_config(run_of(run)).get("discriminator")
    if found is None:
        return
    require_same(run, "discriminator", found, codec.encode(config))
    checkpoint = checkpoint_of(run).folder
    weights = read_network(checkpoint, "discriminator")
    fill(network, weights, where=f"{checkpoint}/discriminator")


def require_same(run: Path, what: str, found: Any, wanted: dict[str, Any]) -> None:
    """Refuse the weights of another network.

    Raises:
        ConfigError: naming the first key that differs.
    """
    other = codec.differences(found, wanted, what)
    if other:
        raise ConfigError(f"{run}: was trained with another {what}: {other[0]}")
