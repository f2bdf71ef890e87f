"""Resolving the configs and commands of a study's stages under each cell's overrides."""

import io
import shlex
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

from launchers import cli
from launchers.machines.shipped_configs import config_named
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.workflows.study.spec.entries import CONFIG, Sets, StageEntry
from pvvae.workflows.study.spec.expansion import ASSUMED, without_added_defaults
from pvvae.workflows.study.spec.study import Study


def config_path(entry: StageEntry, sets: Sets) -> Path:
    """The path of a stage's YAML file, or of the file that a factor puts in its place."""
    return config_named(str(sets.get(CONFIG, entry.config)))


def command_words(entry: StageEntry, sets: Sets, *, run: str, seed: int | None) -> tuple[str, ...]:
    """The arguments of a stage's command, with its ``{placeholders}`` filled in.

    Raises:
        ConfigError: for a placeholder that ``set`` does not fill, or quotes that do not close.
    """
    assert entry.command is not None
    values = {**sets, "run": run, "seed": seed}
    try:
        _, *words = shlex.split(entry.command)
        return tuple(word.format_map(values) for word in words)
    except KeyError as error:
        raise ConfigError(
            f"command: {{{error.args[0]}}} is not a key of its set; there are: {', '.join(values)}"
        ) from None
    except ValueError as error:
        raise ConfigError(f"command: {str(error).lower()}") from None
    except (AttributeError, TypeError, IndexError) as error:
        raise ConfigError(
            f"command: braces hold a key of its set and nothing more, as in {{run}}: {error}"
        ) from None


def as_in_study(data: Mapping[str, Any], path: Path) -> dict[str, Any]:
    """A config that was read from ``path``, resolved as a study's addresses need it.

    Raises:
        ConfigError: if its stage refuses it.
    """
    from stages import program

    config = program.decode(data, path)[1]
    plain = without_added_defaults(program.resolved(config), config)
    return {key: value for key, value in plain.items() if key != "run"}


class Resolver:
    """Resolves the stages' configs under a cell's overrides, reading each YAML file once."""

    def __init__(self, study: Study) -> None:
        self._study = study
        self._files: dict[Path, Mapping[str, Any]] = {}

    def resolve(self, stage: str, sets: Sets) -> Mapping[str, Any]:
        """The whole config as plain data."""
        entry = self._study.stages[stage]
        if entry.command is not None:
            self._check_command(entry, command_words(entry, sets, run="run", seed=0))
            return {"command": entry.command, "set": sets}
        from stages import program

        data = self._data(entry, sets)
        plain = as_in_study(data, config_path(entry, sets))
        if "latents" in data and "denoiser" in data and program.LIKE not in data["denoiser"]:
            keys = ("latent_channels", "groups", "num_classes")
            left = {key for key in keys if data["denoiser"].get(key) is None}
            plain |= {ASSUMED: sorted(left)} if left else {}
        return plain

    def whole(self, stage: str, sets: Sets) -> Mapping[str, Any]:
        """A stage's resolved config, including the keys that its address leaves out."""
        from stages import program

        entry = self._study.stages[stage]
        return program.resolved(
            program.decode(self._data(entry, sets), config_path(entry, sets))[1]
        )

    def _data(self, entry: StageEntry, sets: Sets) -> dict[str, Any]:
        path = config_path(entry, sets)
        if path not in self._files:
            self._files[path] = codec.read_yaml(path)
        data = codec.merge({"run": "run"}, self._files[path])
        data = codec.apply_values(data, {key: v for key, v in sets.items() if key != CONFIG})
        data["plugins"] = list(dict.fromkeys([*(data.get("plugins") or ()), *self._study.plugins]))
        return data

    def _check_command(self, entry: StageEntry, words: Sequence[str]) -> None:
        try:
            with redirect_stdout(io.StringIO()):
                cli.parse(words)
        except SystemExit:  # argparse's way out after help
            raise ConfigError(
                f"command: {entry.command!r} asks for help and runs nothing"
            ) from None
