"""Options of ``pvvae export`` and ``pvvae push`` that choose a generator's weights."""

import argparse
from pathlib import Path

from pvvae.errors import ConfigError


def add_generator_options(parser: argparse.ArgumentParser) -> None:
    """Declare ``--vae`` and ``--no-average``."""
    parser.add_argument(
        "--vae",
        type=Path,
        metavar="RUN",
        help="the VAE to include with a generator; default: the one that it was evaluated with, "
        "or else the one that encoded its training latents",
    )
    parser.add_argument(
        "--no-average",
        action="store_true",
        help="take the weights of the last step instead of their moving average",
    )


def check_generator_options(arguments: argparse.Namespace, *, generates: bool) -> None:
    """Refuse options that would have no effect on the folder that is written.

    Raises:
        ConfigError: naming the option.
    """
    if generates and arguments.latents is not None:
        raise ConfigError("--latents: a generator has the statistics of its own; leave it out")
    if not generates and arguments.vae is not None:
        raise ConfigError(f"--vae: is for a generator, and {arguments.run} is none; leave it out")
    if not generates and arguments.no_average:
        raise ConfigError("--no-average: of a VAE, it needs `pvvae export RUN FILE.safetensors`")
