"""Loading trained denoisers from runs, exports and the box."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch
from torch import Tensor

from arch.interface import Denoiser, DenoiserConfig
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.pretrained.box import WEIGHTS, is_boxed_latte, latte_facts, located
from pvvae.pretrained.checkpoint_weights import open_network
from pvvae.pretrained.generator_files import (
    GeneratorFacts,
    check_complete,
    file_record,
    is_denoiser_file,
    is_pipeline,
    pipeline_facts,
    pipeline_weights,
)
from pvvae.pretrained.learned_latents import latent_record
from pvvae.pretrained.runs import checkpoint_of, require_same
from pvvae.pretrained.text_encoder import TextConfig
from pvvae.pretrained.vae_folder import is_published
from pvvae.pretrained.weight_files import fill, open_tensors
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import is_run, read_config, run_of
from pvvae.run.own_code import check_arch, code_of
from pvvae.run.progress import say


def holds_denoiser(source: Path) -> bool:
    """Whether ``source`` is a run of stage latte, an exported generator or a boxed denoiser."""
    folder = run_of(located(source))
    return _is_packed(folder) or (is_run(folder) and "denoiser" in read_config(folder))


def load_denoiser(run: Path, *, step: int | None = None, average: bool = True) -> Denoiser:
    """The trained denoiser of a run, an export or ``box:NAME``, in evaluation mode.

    Args:
        run: its folder or name.
        step: the step of a run's checkpoint; None means the newest.
        average: whether to take a run's averaged weights, if it kept any.

    Raises:
        ConfigError: if it holds no denoiser.
    """
    check_arch(run)
    denoiser = denoiser_config(run).build()
    weights = _weights(run, step=step, average=average)
    fill(denoiser, weights, where=str(run))
    return denoiser.eval().requires_grad_(False)


def denoiser_config(run: Path) -> DenoiserConfig:
    """The denoiser's network config, from a run, an export or ``box:NAME``.

    Raises:
        ConfigError: if it holds no denoiser.
    """
    if _is_packed(located(run)):
        return generator_facts(run).denoiser.portable()
    plain = _run_config(run)
    if "denoiser" not in plain:
        raise ConfigError(
            f"{run}: a run of stage {plain.get('stage')} holds no denoiser; name one of latte"
        )
    with code_of(run, plain):
        try:
            return codec.decode(DenoiserConfig, plain["denoiser"], "denoiser").portable()
        except ConfigError as error:
            raise ConfigError(f"{run}: another version made it; {error}") from None


def generator_facts(source: Path) -> GeneratorFacts:
    """The latent statistics and sampling settings of a denoiser's run, export or ``box:NAME``.

    Raises:
        ConfigError: if it holds no denoiser, or does not know its latents.
    """
    folder = run_of(located(source))
    check_complete(folder)
    if is_boxed_latte(folder):
        return latte_facts(folder)
    if is_pipeline(folder):
        return pipeline_facts(folder)
    if is_denoiser_file(folder):
        return file_record(folder).facts
    plain = _run_config(source)
    return GeneratorFacts(
        **vars(latent_record(folder).latents),
        denoiser=denoiser_config(folder),
        history=plain.get("history") or 0.0,
        history_groups=tuple(sorted(set(plain.get("history_groups") or ()))) or None,
        null_label=plain.get("label_dropout") != 0,
        text=_text_config(folder, plain.get("text")),
        sampler=plain.get("sampler") or {},
    )


def _text_config(run: Path, plain: Any) -> TextConfig | None:
    """A run's key ``text``, with a local encoder named so that it is found from any folder."""
    if plain is None:
        return None
    config: TextConfig = codec.decode(TextConfig, plain, "text")
    local = path_in_run(run, config.model)
    return replace(config, model=str(local.absolute())) if local.exists() else config


def _is_packed(folder: Path) -> bool:
    return is_boxed_latte(folder) or is_pipeline(folder) or is_denoiser_file(folder)


def _run_config(source: Path) -> dict[str, Any]:
    if is_published(located(source)):
        raise ConfigError(
            f"{source}: holds no generator; name a run of stage latte, a new export "
            "of one, or a diffusion model of the box such as box:vit_latte"
        )
    return read_config(run_of(source))


def _weights(
    source: Path, *, step: int | None = None, average: bool = True
) -> Mapping[str, Tensor]:
    folder = located(source)
    if not _is_packed(folder):
        return open_network(checkpoint_of(folder, step).folder, "denoiser", average=average)
    if step is not None or not average:
        raise ConfigError(
            f"{source}: has only one set of weights; name its run to choose a step or to do "
            "without the average"
        )
    if is_boxed_latte(folder):
        return open_tensors(folder / WEIGHTS)
    return pipeline_weights(folder) if is_pipeline(folder) else open_tensors(folder)


def check_denoiser_start(config: DenoiserConfig, run: Path) -> None:
    """Refuse a denoiser that :func:`start_denoiser` could not begin from.

    Raises:
        ConfigError: naming the first key that differs; the number of classes may change.
    """
    found, wanted = (codec.encode(one) for one in (denoiser_config(run), config.portable()))
    before = found.pop("num_classes")
    wanted.pop("num_classes")
    require_same(run, "denoiser", found, wanted)
    if bool(before) != bool(config.num_classes):
        raise ConfigError(
            f"{run}: was trained {'with' if before else 'without'} classes; set "
            f"denoiser.num_classes to {before}, or begin from scratch with init=null"
        )


def start_denoiser(
    denoiser: Denoiser, config: DenoiserConfig, run: Path, *, classes: Sequence[str] = ()
) -> None:
    """Fill a denoiser with trained weights, to be trained on.

    A class that ``run`` has learned keeps its embedding, found by name. Every other class begins
    as "no class".

    Args:
        denoiser: the network to fill.
        config: the config that built it.
        run: the source of the weights: a run, an export or ``box:NAME``.
        classes: names of the new classes; without them, all begin as "no class".

    Raises:
        ConfigError: if that run trained another denoiser.
    """
    check_denoiser_start(config, run)
    weights = dict(_weights(run))
    if config.num_classes:
        before, known = denoiser_config(run).num_classes, _class_rows(run) if classes else {}
        rows = [known.get(name, before) for name in classes] or [before] * config.num_classes
        for name, axis in _class_axes(config).items():
            if name in weights and weights[name].shape[axis] == before + 1:
                weights[name] = weights[name].index_select(axis, torch.tensor([*rows, before]))
    fill(denoiser, weights, where=str(run))


def _class_rows(run: Path) -> dict[str, int]:
    """The label of each class that ``run`` has learned, by name."""
    try:
        scale = generator_facts(run).scale
    except ConfigError as error:
        say(f'init: every class begins as "no class", since the old names are unknown: {error}')
        return {}
    return {scale.classes[i]: i for i in scale.learned}


def _class_axes(config: DenoiserConfig) -> dict[str, int]:
    """The tensors that grow with the number of classes, and the axis along which each does."""
    with torch.device("meta"):
        own = config.build().state_dict()
        larger = replace(config, num_classes=config.num_classes + 1).build().state_dict()
    return {
        name: axis
        for name, tensor in own.items()
        for axis, size in enumerate(tensor.shape)
        if larger[name].shape[axis] != size
    }
