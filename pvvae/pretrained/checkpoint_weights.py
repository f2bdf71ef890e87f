"""Whole weights of the networks in a checkpoint, put together from what every process wrote."""

import re
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path

from safetensors import SafetensorError
from torch import Tensor

from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError
from pvvae.files import is_folder
from pvvae.pretrained.weight_files import LazyTensors, check_finite, open_tensors
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import peek_config
from pvvae.run.folder import (
    checkpoint_folders,
    is_finished,
    is_run,
    read_config,
    run_of,
    step_of_folder,
)
from pvvae.run.fragments import FragmentReader
from pvvae.run.inputs import inputs_of
from pvvae.run.progress import say
from pvvae.run.readers import readers_of
from pvvae.run.resume import has_clean_average, has_fixed_decay
from pvvae.stored.begun import rules_of
from pvvae.stored.runs import whole_weights
from pvvae.stored.steps import PROVENANCE

PARTS: Mapping[str, str] = {
    "vae": "generator",
    "discriminator": "discriminator",
    "denoiser": "denoiser",
}
"""The subfolder of a checkpoint that holds each network's fragments."""
BARE_DENOISER = "bare_denoiser."
"""The prefix of a denoiser's weights in a checkpoint that also holds those of loss terms."""
IN_STUDY = re.compile(r"/runs/\w+/([^/]*-)?[0-9a-f]{8}$")
"""Matches the folder of a study's run."""
NEVER_AVERAGED = "discriminator"
"""This network is only loaded for further training, which needs its last weights."""


def networks_in(checkpoint: Path) -> list[str]:
    """Names of the networks that a checkpoint holds."""
    whole = {name for name in PARTS if whole_weights(checkpoint, name).exists()}
    return sorted(whole | {name for name in PARTS if is_folder(checkpoint / PARTS[name])})


def read_network(checkpoint: Path, network: str, *, average: bool = True) -> dict[str, Tensor]:
    """All tensors of :func:`open_network` at once."""
    return dict(open_network(checkpoint, network, average=average))


def open_network(checkpoint: Path, network: str, *, average: bool = True) -> LazyTensors:
    """All weights of one network, on the CPU; averaged if the run kept an average.

    A young average gives way to the last weights, unless stored results need it.

    Args:
        checkpoint: its folder.
        network: vae, discriminator or denoiser.
        average: False takes the weights of the last step instead.

    Raises:
        ConfigError: if the checkpoint has no such network, or one that is damaged or not finite.
    """
    names = networks_in(checkpoint)
    if network not in names:
        raise ConfigError(f"{checkpoint}: holds no {network}; it has {', '.join(names)}")
    whole, parts = whole_weights(checkpoint, network), checkpoint / PARTS[network]
    if whole.exists():
        return open_tensors(whole)

    def read(name: str) -> Tensor:
        with expected_form(parts, SafetensorError):
            return reader.whole(name, averaged=average)

    average = average and network != NEVER_AVERAGED
    if average and is_young(checkpoint):
        average = _serves_study(checkpoint) or _is_relied_on(checkpoint, network)
        taken = "is kept, since stored results need it" if average else "gives way to the last ones"
        say(f"{checkpoint}: its average has much of the initial weights, and {taken}")
    reader = FragmentReader(parts)
    kept = reader.names
    if network == "vae":  # only a resumed run needs the regularizers' parameters
        kept = [name for name in kept if not name.startswith("regularizers.")]
    kept = [name for name in kept if name.startswith(BARE_DENOISER)] or kept
    weights = LazyTensors({name.removeprefix(BARE_DENOISER): partial(read, name) for name in kept})
    check_finite(weights, where=str(parts))
    return weights


MAX_INITIAL_SHARE = 0.05
"""An average with a larger share of initial weights is young. Ours: three time constants."""


def is_young(checkpoint: Path) -> bool:
    """Whether a checkpoint's moving average has much of the initial weights."""
    if not is_run(run := run_of(checkpoint)) or has_clean_average(run):
        return False
    plain, step = read_config(run), step_of_folder(checkpoint)
    decay = value_at(plain, "engine.ema_decay")
    return has_fixed_decay(plain) and bool(decay**step > MAX_INITIAL_SHARE)


def is_young_in_study(run: Path) -> bool:
    """Whether a run's average is young, but is loaded so that a study's scores stay comparable."""
    last = [run] if run_of(run) != run else checkpoint_folders(run / "checkpoints")[-1:]
    return any(is_young(one) and _serves_study(one) for one in last)


def _serves_study(checkpoint: Path) -> bool:
    runs = run_of(checkpoint).resolve(), *readers_of(checkpoint)
    return any(IN_STUDY.search(str(run)) for run in runs)


def _is_relied_on(checkpoint: Path, network: str) -> bool:
    """Whether an earlier release has made latents or unfinished results with the average."""
    run = run_of(checkpoint).resolve()

    def needs_it(reader: Path) -> bool:
        with suppress(ConfigError):  # a damaged run has no results to keep
            plain = peek_config(reader)
            inputs, output = inputs_of(plain, run=reader), interface_of(plain, reader).output
            encodes = network == "vae" and output in ("latents", "denoiser")
            reads = any(run_of(Path(one.name).resolve()) == run for one in inputs.values())
            return reads and (encodes or not is_finished(reader))
        return False

    # The earliest releases left no notes of readers.
    others = [*readers_of(checkpoint), *filter(is_run, run.parent.iterdir())]
    return any(needs_it(one) for one in others if not rules_of(one / PROVENANCE).has_clean_averages)
