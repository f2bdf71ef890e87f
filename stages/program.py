"""Finding a stage by name, and reading its config."""

import functools
import importlib
import os
import pkgutil
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from types import ModuleType
from typing import Any

import stages
from arch.plugins import plugin_file, source_of
from arch.registry import file_name, load_plugin
from pvvae import config as codec
from pvvae.config.codec import with_defaults
from pvvae.config.layers import (
    INTERVAL,
    Change,
    config_changes,
    exact_interval,
    found_at,
    merged,
    typed_changes,
)
from pvvae.errors import PASSWORD, ConfigError, one_line, prefixed
from pvvae.run.completeness import FINISHED, lost_weights
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import PROVENANCE, interface_of
from pvvae.run.fingerprints import plugin_in_run
from pvvae.run.folder import is_begun, is_run, read_config
from pvvae.run.inputs import notes_on_inputs
from pvvae.run.interface import Interface
from pvvae.run.resume import (
    Request,
    check_same_config,
    is_done,
    request_of,
    stored_settings,
)
from pvvae.run.trust import checked_config
from pvvae.stored import begun
from pvvae.stored.runs import former_settings, has_former_defaults, migrate

_NOT_STAGES = ("program", "__main__")
_RUN_KEYS = ("vae", "predictor", "control", "teacher", "init", "latents", "latte", "samples")
LIKE = "like"
"""The key that copies a network's config from a run or a saved model."""


def names() -> tuple[str, ...]:
    """The project's stages, by file name."""
    return tuple(sorted(_modules()))


@functools.cache
def _modules() -> dict[str, str]:
    """The module of each of the project's stages, which may lie in a subfolder."""
    found = (one.name for one in pkgutil.walk_packages(stages.__path__, "stages.") if not one.ispkg)
    by_name = {module.rpartition(".")[2]: module for module in found}
    return {name: module for name, module in by_name.items() if name not in _NOT_STAGES}


def load(path: Path, overrides: Sequence[str]) -> tuple[Callable[[Any], None], Any]:
    """Read a YAML file, and return its stage's ``run`` function and config.

    Raises:
        ConfigError: for anything wrong with the file or the overrides.
    """
    data, sets = _read_yaml(path), codec.read_overrides(overrides)
    data = _as_begun(merged(data, typed_changes(sets)).plain)
    return decode(_with_derived(data, path, sets)[0], path)


def stored_config(run: Path, overrides: Sequence[str] = ()) -> Any:
    """The config of a run that the user has named as a folder, and so may never have read.

    Raises:
        ConfigError: if it is damaged, or would run code that the user has not named.
    """
    plain, sets = checked_config(run, read_config(run)), codec.read_overrides(overrides)
    return decode(codec.apply_values(plain, sets), run / "config.yaml")[1]


@dataclass(frozen=True, kw_only=True)
class Start:
    """A stage that is ready to start or resume."""

    run: Callable[[Any], None]
    config: Any
    request: Request
    note: str = ""
    """A message for the user about its settings, such as stored ones that differ from the file."""

    def already_finished(self) -> bool:
        """Whether the run is already finished. If so, tell the user.

        Raises:
            ConfigError: if the folder holds a run with other settings.
        """
        folder, plain = Path(self.config.run), resolved(self.config)
        check_same_config(folder, plain, self.config)
        done = is_done(folder, plain)
        if done:
            if self.note:
                print(self.note)
            for line in notes_on_inputs(folder, plain):
                print(line)
            if lost := lost_weights(folder):
                print(
                    f"{folder}: was trained, but {lost} is missing and no other checkpoint is "
                    f"whole; restore it, or delete {folder / FINISHED} to train again from step 0"
                )
            else:
                print(f"{folder}: is finished; `pvvae report` shows it")
        return done


def resume(path: Path, sets: Mapping[str, Any]) -> Start:
    """Like :func:`load`, but an existing run keeps settings that a later release has changed.

    Raises:
        ConfigError: for anything wrong with the file or the overrides.
    """
    data, request = _read(path, sets)
    folder = Path(str(data.get("run")))
    if not is_begun(folder):
        data, note = _with_derived(data, path, sets)
        run, config = decode(data, path)
        return Start(run=run, config=config, request=request, note=note)
    stated = data
    with suppress(ConfigError):  # the run may have begun with a rate that is refused today
        data = _with_derived(data, path, sets)[0]
    try:
        current = resolved(decode(data, path)[1])
    except ConfigError:  # the overrides may be valid only with the run's stored settings
        current = data
    settings = stored_settings(folder, current, path, request)
    stored = read_config(folder)
    if not begun.rules_of(folder / PROVENANCE).has_block_defaults:
        with suppress(ConfigError):
            settings = codec.apply_values(settings, former_blocks(path, sets))
    is_derived = found_at(data, "optimizer") != found_at(stated, "optimizer")
    if is_derived and value_at(stored, "optimizer.name") == value_at(data, "optimizer.name"):
        settings = codec.apply_values(settings, {"optimizer.lr": value_at(stored, "optimizer.lr")})
    run, config = decode(migrate(folder, settings), path)
    kept = codec.differences(resolved(config), with_defaults(current, config))
    # first_windows_note explains this one, where it makes a difference.
    kept = [line for line in kept if not line.startswith("windows: ")]
    listed = "; ".join(line.replace(" != ", ", not ", 1) for line in kept)
    note = f"{folder}: keeps the settings it began with ({listed}); a new run=... gets the new ones"
    return Start(run=run, config=config, request=request, note=one_line(note) if kept else "")


def _with_derived(
    data: dict[str, Any], path: Path, sets: Mapping[str, Any]
) -> tuple[dict[str, Any], str]:
    """The config with the values that depend on who gave others, and a line for the user."""
    changes = [*changes_in(path), *typed_changes(sets)]
    if exact := exact_interval(changes, data):
        from pvvae.training.loop import LoopConfig  # imports torch

        if found_at(data, INTERVAL) == LoopConfig.checkpoint_every:  # any other is exact anyway
            data = codec.apply_values(data, exact)
    if not isinstance(found_at(data, "optimizer.name"), str):
        return data, ""
    change, note = own_rate(data, path, changes)
    return codec.apply_values(data, change.sets), note


def former_blocks(path: Path, sets: Mapping[str, Any]) -> dict[str, Any]:
    """The overrides that complete a stage's blocks as before 0.10.0, or as its run has them.

    Raises:
        ConfigError: for anything wrong with the file or the overrides.
    """
    data = _with_derived(_read(path, sets)[0], path, sets)[0]
    former, folder = begun.former_blocks(data, decode(data, path)[1]), Path(str(data.get("run")))
    stored = read_config(folder) if former and is_begun(folder) else None
    return {key: value_at(stored, key) for key in former} if stored else former


def changes_in(path: Path) -> list[Change]:
    """What the files of a stage's config set. The config that a run has stored counts as ours."""
    is_stored = path.name == "config.yaml" and is_run(path.parent)
    return [replace(one, author="us") if is_stored else one for one in config_changes(path)]


def own_rate(plain: Mapping[str, Any], path: Path, changes: Sequence[Change]) -> tuple[Change, str]:
    """The change that gives an optimizer in another's place its rate, and a line for the user.

    Both are empty unless ``changes``, which made the config ``plain``, have replaced its optimizer.

    Raises:
        ConfigError: if the user must choose the rate.
    """
    from pvvae.engine.own_rate import foreign_rate  # imports torch

    stage_module(plain, path)  # a plugin may register the optimizer
    if (foreign := foreign_rate(plain, changes)) is None:
        return Change("derived", "", {}), ""
    with suppress(ConfigError):  # decoding reports it, if the network is still missing then
        networks = {key: plain[key] for key in ("backbone", "denoiser") if key in plain}
        plain = {**plain, **spelled_out(networks)}
    return foreign.settled(plain)


def run_folder(path: Path, sets: Mapping[str, Any]) -> Path:
    """The run folder of a config, found without importing its stage."""
    return Path(str(_read(path, sets)[0].get("run")))


def _read(path: Path, sets: Mapping[str, Any]) -> tuple[dict[str, Any], Request]:
    data = _as_begun(merged(_read_yaml(path), typed_changes(sets)).plain)
    return data, request_of(path, sets, run=Path(str(data.get("run"))))


def _as_begun(data: dict[str, Any]) -> dict[str, Any]:
    """Add the defaults of an earlier release, if that began the run or the one that it branches."""
    for run in (Path(str(data.get(key))) for key in ("run", "branch")):
        data = former_settings(run) | data if has_former_defaults(run) and is_begun(run) else data
    return data


def _read_yaml(path: Path) -> dict[str, Any]:
    """Read a config. A run's stored one has its typed plugins relative to another folder."""
    data, run = codec.read_yaml(path), path.parent
    if data["plugins"] and path.name == "config.yaml" and (run / PROVENANCE).is_file():
        found = [plugin_in_run(run, name) for name in read_config(run).get("plugins") or ()]
        if found and all(source_of(plugin_file(file)).is_file() for file in found):
            data["plugins"] = [str(file.resolve()) for file in found]
    return data


def decode(plain: Mapping[str, Any], path: Path) -> tuple[Callable[[Any], None], Any]:
    """Like :func:`load`, for data that was read from ``path`` and may have been modified.

    Raises:
        ConfigError: for anything wrong with it.
    """
    if not is_begun(Path(str(plain.get("run")))):
        _refuse_passwords(plain)
    module = stage_module(plain, path)
    with prefixed(str(path)):
        data = {key: value for key, value in _with_runs(plain).items() if key != "stage"}
        return module.run, _config(module.Config, spelled_out(data))


def _refuse_passwords(value: Any, key: str = "") -> None:
    """Refuse an address with a password, since configs and commands are stored and passed on."""
    if isinstance(value, Mapping):
        for name, part in value.items():
            _refuse_passwords(part, f"{key}.{name}".removeprefix("."))
    elif isinstance(value, list | tuple):
        for part in value:
            _refuse_passwords(part, key)
    elif isinstance(value, str) and PASSWORD.match(value, max(0, value.find("://"))):
        scheme = value.partition("://")[0].rpartition(":")[2].upper()
        raise ConfigError(
            f"{key}: {value}: a password in an address would be stored with the run; leave it out, "
            f"and give it to the storage's client in a variable such as FSSPEC_{scheme}_PASSWORD"
        )


def _with_runs(plain: Mapping[str, Any]) -> Mapping[str, Any]:
    """Replace a pipeline's folder by the run that it stands for, under every key that names one."""
    found: dict[str, str] = {}
    for key in interface_of(plain).inputs if plain.get("stage") in names() else ():
        name, value = key.rpartition(".")[2], value_at(plain, key)
        if name in _RUN_KEYS and isinstance(value, str) and value and os.path.isdir(value):
            if is_run(Path(value)) or Path(str(plain.get("run"))) == Path(value):
                continue
            from pvvae.pretrained.scored_runs import run_for_key  # imports torch

            run = run_for_key(name, Path(value), of_denoiser=name == "init" and "denoiser" in plain)
            found |= {} if run == Path(value) else {key: str(run)}
    return codec.apply_values(plain, found) if found else plain


def _config(cls: type[Any], data: dict[str, Any]) -> Any:
    """Decode a stage's config, in which a string may name a peer."""
    config = codec.decode(cls, data)
    sections = (data, *(one for one in data.values() if isinstance(one, Mapping)))
    named = [one.get(key) for one in sections for key in ("vae", "teacher")]
    if not (sources := [source for source in named if isinstance(source, str)]):
        return config
    from pvvae.pretrained.vae_source import plugins_of, with_peers  # imports torch

    if (changed := with_peers(config)) is config:
        return config
    plugins = (*config.plugins, *(plugin for source in sources for plugin in plugins_of(source)))
    return replace(changed, plugins=tuple(dict.fromkeys(plugins)))


def spelled_out(plain: Mapping[str, Any]) -> dict[str, Any]:
    """Expand ``like:`` and ``lr: auto`` in a stage's config, so that it lists all its values.

    ``like`` copies the network of a run, a published folder or ``box:NAME``. Keys beside it
    override the copy: ``denoiser: {like: runs/latte, num_classes: 3}``.

    Raises:
        ConfigError: if there is no such network.
    """
    data = dict(plain)
    for key in ("backbone", "denoiser"):
        given = data.get(key)
        if not isinstance(given, Mapping) or LIKE not in given:
            continue
        rest = {name: value for name, value in given.items() if name != LIKE}
        with prefixed(f"{key}.{LIKE}"):
            data[key] = _network(key, Path(str(given[LIKE]))) | rest
    if isinstance(data.get("denoiser"), Mapping) and "latents" in data:
        from pvvae.denoiser.latent_shape import with_latent_shape  # imports torch

        data["denoiser"] = with_latent_shape(
            data["denoiser"], data["latents"], run=data.get("run"), text=data.get("text")
        )
    if isinstance(data.get("optimizer"), Mapping) and data["optimizer"].get("lr") == "auto":
        from pvvae.engine.auto_rate import auto_rate  # imports torch

        data["optimizer"] = {**data["optimizer"], "lr": auto_rate(data)}
    return data


def _network(key: str, source: Path) -> dict[str, Any]:
    """The backbone or denoiser config of the model in ``source``, as plain data."""
    # Imported here because they import torch, which listing the stages does not need.
    if key == "backbone":
        from pvvae.pretrained.runs import vae_config

        return dict(codec.encode(vae_config(source)[0]))
    from pvvae.pretrained.denoisers import denoiser_config
    from pvvae.pretrained.scored_runs import run_for_key

    return dict(codec.encode(denoiser_config(run_for_key(LIKE, source, of_denoiser=True))))


def resolved(config: Any) -> dict[str, Any]:
    """A stage's config as plain data, ``stage`` included, that :func:`load` turns back into it."""
    return {"stage": file_name(type(config)), **codec.encode(config)}


def config_class(name: str) -> type[Any]:
    """The config class of a stage, by the stage's name."""
    config: type[Any] = importlib.import_module(_modules()[name]).Config
    return config


def interface(plain: Mapping[str, Any], path: Path) -> Interface:
    """The interface of the stage that a config names; ConfigError if there is no such stage."""
    stage_module(plain, path)
    return interface_of(plain)


def stage_module(plain: Mapping[str, Any], path: Path) -> ModuleType:
    """Import a config's plugins, and its stage: a file of that name here or among the plugins.

    Raises:
        ConfigError: if there is no such stage, or a plugin cannot be imported.
    """
    name, plugins = str(plain.get("stage")), plain.get("plugins") or ()
    shipped = importlib.import_module(_modules()[name]) if name in names() else None
    codec.load_plugins(plain)
    own = next((Path(one) for one in plugins if Path(one).stem == name), None)
    module = None if own is None else load_plugin(own)
    is_stage = hasattr(module, "Config") and hasattr(module, "run")
    if shipped and is_stage:
        raise ConfigError(f"plugins: {own}: pvvae has a stage called {name}; rename this file")
    if module and not (shipped or is_stage):
        raise ConfigError(f"plugins: {own}: a stage needs a class Config and a function run")
    if found := shipped or module:
        return found
    problem = f"no stage is called {name!r}" if "stage" in plain else "names no stage"
    raise ConfigError(
        f"{path}: {problem}; known stages: {', '.join(names())}, and any file under plugins:"
    )
