"""Whole weights of the networks in a checkpoint, put together from what every process wrote."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from safetensors import SafetensorError
from torch import Tensor

from pvvae.config.reading import expected_form
from pvvae.errors import ConfigError
from pvvae.pretrained.weight_files import LazyTensors, check_finite, open_tensors
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import read_config
from pvvae.run.fragments import FragmentReader
from pvvae.run.progress import say
from pvvae.stored.steps import CLEAN_AVERAGE

PARTS: Mapping[str, str] = {
    "vae": "generator",
    "discriminator": "discriminator",
    "denoiser": "denoiser",
}
"""The subfolder of a checkpoint that holds each network's fragments."""
BARE_DENOISER = "bare_denoiser."
"""The prefix of a denoiser's weights in a checkpoint that also holds those of loss terms."""
NEVER_AVERAGED = "discriminator"
"""This network is only loaded for further training, which needs its last weights."""


def networks_in(checkpoint: Path) -> list[str]:
    """Names of the networks that a checkpoint holds."""
    found = (n for n in PARTS if _file(checkpoint, n).exists() or (checkpoint / PARTS[n]).is_dir())
    return sorted(found)


def read_network(checkpoint: Path, network: str, *, average: bool = True) -> dict[str, Tensor]:
    """All tensors of :func:`open_network` at once."""
    return dict(open_network(checkpoint, network, average=average))


def open_network(checkpoint: Path, network: str, *, average: bool = True) -> LazyTensors:
    """All weights of one network, on the CPU; averaged if the run kept an average.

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
    whole, parts = _file(checkpoint, network), checkpoint / PARTS[network]
    if whole.exists():
        return open_tensors(whole)

    def read(name: str) -> Tensor:
        with expected_form(parts, SafetensorError):
            return reader.whole(name, averaged=average and network != NEVER_AVERAGED)

    reader = FragmentReader(parts)
    kept = reader.names
    if network == "vae":  # only a resumed run needs the regularizers' parameters
        kept = [name for name in kept if not name.startswith("regularizers.")]
    kept = [name for name in kept if name.startswith(BARE_DENOISER)] or kept
    weights = LazyTensors({name.removeprefix(BARE_DENOISER): partial(read, name) for name in kept})
    check_finite(weights, where=str(parts))
    return weights


def _file(checkpoint: Path, network: str) -> Path:
    """The single file in which older checkpoints stored a network's weights."""
    return checkpoint / f"{network}.safetensors"


MAX_INITIAL_SHARE = 0.05
"""Warn above this share of initial weights in the EMA. Ours: three time constants."""


def say_if_young(run: Path, step: int, *, remedy: str) -> None:
    """Warn if the moving average of ``run`` still contains much of the initial weights."""
    plain = read_config(run)
    decay = value_at(plain, "engine.ema_decay")
    if not isinstance(decay, float) or not step or value_at(plain, "engine.ema_warmup"):
        return
    if (share := decay**step) > MAX_INITIAL_SHARE and not read_provenance(run).get(CLEAN_AVERAGE):
        say(
            f"{run}: its averaged weights are still {decay:g}^{step} = {share:.1%} the initial "
            f"ones (engine.ema_decay); {remedy}"
        )
