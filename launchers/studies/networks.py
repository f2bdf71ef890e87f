"""The variables ``networks``, ``equal`` and ``sweep``, which make the rows of a comparison."""

import functools
import inspect
import re
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path
from typing import Any

from arch import registry
from launchers.recipe import Stage
from launchers.recipe.rules import NETWORKS
from launchers.shipped_configs import config_named
from pvvae import config as codec
from pvvae.config.overrides import dotted
from pvvae.config.sources import SHIPPED_CONFIGS, config_files, find_config
from pvvae.errors import ConfigError, prefixed, quoted
from pvvae.study.spec.entries import ClaimEntry, MeasureEntry, Sets, references
from pvvae.study.spec.removal import is_users, with_users_keys, without_measures, without_sweeps
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import DeclaredStudy, with_rows
from stages import program

FACTOR = "backbone"
"""The factor whose values ``networks`` replaces."""
NETWORK, NAME = "network", "backbone.name"
"""A row's keys for the network that the size scales, and for a class that takes its place."""
EQUAL = {
    "flops": "FLOPs",
    "parameters": "parameters",
    "time": "training time",
    "steps": "steps",
}
"""The values of ``equal``, and what the page calls them."""
METHODS = {
    "flops": "In each stage, every network gets the training FLOPs of {0}.",
    "parameters": "Every network with a width is scaled to about the parameters of {0}, and takes "
    "its steps and batches.",
    "time": "In each stage, every network gets the training time of {0}, by a short measurement of "
    "its steps.",
    "steps": "In each stage, every network takes the steps and batches of {0}.",
}
GENERATION = "latte"
"""The optional part that keeps the stages which train and judge a denoiser."""
PREDICTION = {"motion": "predicted_motion_explained", "position": "position_error"}
"""Further measures, for real video and for the balls."""


def equal_of(study: DeclaredStudy) -> str | None:
    """What the rows that ``networks`` has made are equal in; None for any other study."""
    is_made = FACTOR in study.factors and study.variables.get("networks")
    return study.variables.get("equal") if is_made else None


def with_networks(
    study: DeclaredStudy, variables: Mapping[str, Any], merged: MergedStudy, flaws: list[str]
) -> DeclaredStudy:
    """Apply the three variables to a study that declares them, and add dropped keys to ``flaws``.

    Raises:
        ConfigError: for a wrong value, or a network that cannot be found or read.
    """
    if not {"networks", "equal", "sweep"} <= variables.keys() or FACTOR not in study.factors:
        return study
    entries, equal, sweep = (variables[name] for name in ("networks", "equal", "sweep"))
    if not isinstance(sweep, bool | None):
        raise ConfigError(f"sweep: must be true or false, got {quoted(sweep)}")
    if equal not in (None, *EQUAL):
        raise ConfigError(f"equal: must be one of {', '.join(EQUAL)}, got {quoted(equal)}")
    if sweep is False:
        study = without_sweeps(study, study.stages)
    if entries is None and equal is None:
        return study
    entries = ["cnn", "vit"] if entries is None else entries
    entries = entries if isinstance(entries, list | tuple) else str(entries).split(",")
    with prefixed("networks"):
        study = _with_rows(study, [str(entry).strip() for entry in entries], merged, flaws)
    included = [study.include] if isinstance(study.include, str) else study.include
    if rows := [name for name in included if "factors" in study.optional[name]]:
        raise ConfigError(f"include: networks= gives all rows; add {rows[0]} to that list instead")
    if GENERATION not in included:
        ours = [name for name in study.measures if not is_users(merged, "measures", name)]
        study = without_measures(study, [name for name in ours if _generates(study, name)])
    return _described(study, equal or "flops", merged)


def _with_rows(
    study: DeclaredStudy, entries: list[str], merged: MergedStudy, flaws: list[str]
) -> DeclaredStudy:
    """One row for each network, followed by those that the user's own file adds."""
    if not any(entries):
        raise ConfigError('the list is empty; name some, as in "networks=[cnn, vit, mine.yaml]"')
    codec.load_plugins({"plugins": study.plugins})
    stages = [
        name
        for name, entry in study.stages.items()
        if entry.config and "backbone" in Stage(config_named(entry.config)).plain
    ]
    rows: dict[str, dict[str, Sets]] = {}
    plugins = list(study.plugins)
    trained = {entry: name for entry in entries if (name := _reference(entry, plugins))}
    if len({*trained.values()}) < sum(entry in trained for entry in entries):
        raise ConfigError("two trained models would have one name; list each once, or rename one")
    if trained.keys() >= {*entries}:
        raise ConfigError(
            "all entries are trained models; add a network to train, or compare them with `pvvae "
            "evaluate reconstruction` and beside="
        )
    for entry in (entry for entry in entries if entry not in trained):
        label, sets = _row(entry, plugins, flaws)
        if label in rows:
            raise ConfigError(f"two rows would be called {label}; list it once, or rename a file")
        rows[label] = dict.fromkeys(stages, sets)
        for name, stage in study.stages.items():
            if "latents" in stage.set:  # each row's denoiser takes the channels of its own VAE
                rows[label][name] = {"denoiser.latent_channels": None}
    first, *others = rows
    claims = [
        ClaimEntry(subject=label, measure=claim.measure, arm={FACTOR: label})
        for label in others
        for claim in {claim.measure: claim for claim in study.claims}.values()
    ]
    is_own = is_users(merged, "claims")
    rows = with_users_keys(rows, study, merged, FACTOR)
    for label, changes in study.factors[FACTOR].items():
        if label not in rows and is_users(merged, "factors", FACTOR, label):
            if label in trained.values():
                raise ConfigError(
                    f"{label} is a trained model, so factors.{FACTOR} cannot give it keys; remove "
                    "that row, or rename it"
                )
            rows[label] = changes
    study = with_rows(study if is_own else replace(study, claims=()), FACTOR, rows, renamed={})
    return replace(
        study,
        claims=study.claims if is_own else tuple(claims),
        baseline=study.baseline | {FACTOR: first},
        references=study.references | {name: entry for entry, name in trained.items()},
        plugins=tuple(dict.fromkeys(plugins)),
        variables=study.variables | {"networks": entries},
    )


def _reference(entry: str, plugins: list[str]) -> str | None:
    """The name of a trained model on the page; None for a network. Its plugins are added."""
    from arch.interface import BackboneConfig
    from pvvae.pretrained.box import HUB, PREFIX
    from pvvae.pretrained.runs import vae_config
    from pvvae.pretrained.vae_source import YAML, peer_of, plugins_of

    if not entry or entry in NETWORKS or entry in registry.names(BackboneConfig):
        return None
    if (path := find_config(Path(entry).expanduser())).suffix in YAML:
        keys = codec.read_yaml(path) if path.is_file() else {}
        if "backbone" in keys or "vae" not in keys:
            return None
        plugins += plugins_of(entry)
    if peer_of(entry) is None:
        is_stored = path.is_dir() or path.suffix == ".safetensors"
        if not (is_stored or entry.startswith((PREFIX, HUB))):
            return None
        vae_config(Path(entry))  # a wrong name is refused before anything trains
    return path.stem if path.is_file() else path.name if path.is_dir() else entry


def _row(entry: str, plugins: list[str], flaws: list[str]) -> tuple[str, Sets]:
    """The name of a network's row and its keys. Plugins that the row needs are added."""
    from arch.interface import BackboneConfig

    if entry in NETWORKS:
        return entry, {NETWORK: entry}
    if not (path := find_config(Path(entry).expanduser())).is_file():
        if entry not in registry.names(BackboneConfig):
            raise ConfigError(
                f"{quoted(entry)} is neither a file nor a registered network; choose from "
                f"{', '.join(NETWORKS)}, or name a trained model or a YAML file with `backbone:`"
            )
        return entry, {NETWORK: _scaled_as(entry) or "vit", NAME: entry}
    if path.suffix == ".py":
        raise ConfigError(
            f"{path} is a plugin; name a YAML file with `plugins: [{path.name}]` and a section "
            "`backbone:`"
        )
    data = codec.read_yaml(path)
    section = data.get("backbone")
    if not isinstance(section, Mapping) or not {"name", program.LIKE} & section.keys():
        raise ConfigError(
            f"{path} names no network; give it a section such as `backbone: {{name: vit, "
            "attention: block_causal}`"
        )
    codec.load_plugins(data)
    if "name" in section and section["name"] not in list(names := registry.names(BackboneConfig)):
        raise ConfigError(
            f"{path}: backbone.name: no network is called {quoted(section['name'])}; choose from "
            f"{', '.join(names)}, or list the file that registers it under `plugins`"
        )
    label, files = _label(path), config_files(path)
    stated = {key for file in files if file.author == "user" for key in file.data}
    if unused := sorted(map(str, stated - {"backbone", "plugins"})):
        flaws.append(
            f"Only the network of {path} is used, and not its {', '.join(unused)}. Move such keys "
            "to the command line or to a row of your own study."
        )
    if program.LIKE in section or (base := _scaled_as(str(section["name"]))) is None:
        return label, {NETWORK: str(path)}
    plugins += data["plugins"]
    whole = SHIPPED_CONFIGS / base / "backbone.yaml"
    parts = (file.data for file in files if file.path.resolve() != whole)
    changed = dict(functools.reduce(codec.merge, parts, dict[str, Any]()).get("backbone") or {})
    changed.pop("name", None)
    renamed = {} if section["name"] == base else {NAME: section["name"]}
    return label, {NETWORK: base, **renamed, **_by_key(changed)}


def _label(path: Path) -> str:
    """The name of the row of a network's file."""
    return path.parent.name if path.stem == "backbone" and path.parent.name else path.stem


def mistake_in_network_file(study: DeclaredStudy, error: ConfigError) -> str | None:
    """The error's line under the name of a network's file, if that file sets the refused key.

    A row's keys are checked as a part of a stage's config, which would otherwise take the blame.
    """
    if not equal_of(study):
        return None
    for entry in study.variables["networks"]:
        path = find_config(Path(entry).expanduser())
        if path.is_file() and str(error).startswith(f"row {_label(path)!r}, "):
            found = re.search(r": backbone(?:\.|: )((\w+).*)", str(error))
            if found and found[2] in codec.read_yaml(path)["backbone"]:
                return f"{path}: backbone.{found[1]}"
    return None


def _by_key(section: Mapping[str, Any]) -> Sets:
    """A network's keys as overrides. A part that is chosen by its name stays whole."""
    sets: Sets = {}
    for key, value in section.items():
        is_whole = isinstance(value, Mapping) and "name" in value
        sets |= {f"backbone.{key}": value} if is_whole else dotted({key: value}, "backbone.")
    return sets


def _scaled_as(name: str) -> str | None:
    """The network of ours that this one is, or that its config class extends."""
    from arch.interface import BackboneConfig

    if name not in registry.names(BackboneConfig):
        return None
    bases = inspect.getmro(registry.lookup(BackboneConfig, name))
    return next((one for base in bases if (one := vars(base).get("name")) in NETWORKS), None)


def with_own_class(sets: Sets) -> Sets:
    """Let the class that a row names take over the keys that the size gave one of our networks.

    A class that extends none of ours takes only the number of latent channels.
    """
    own = {key: value for key, value in sets.items() if key.partition(".")[0] == "backbone"}
    name = own.pop(NAME)
    section = codec.apply_values({}, own)["backbone"]
    if _scaled_as(name) is None:
        section = {"latent_channels": section["latent_channels"]}
    rest = {key: value for key, value in sets.items() if key != NAME and key not in own}
    return rest | {"backbone": section | {"name": name}}


def _generates(study: DeclaredStudy, measure: str) -> bool:
    """Whether a measure is read from a denoiser, or from a stage that builds on one."""
    stages, seen = [study.measures[measure].stage], set[str]()
    while stages:
        if (name := stages.pop()) in study.stages and name not in seen:
            seen.add(name)
            stages += references(study.stages[name].set)
    return any("latents" in study.stages[name].set for name in seen)


def _described(study: DeclaredStudy, equal: str, merged: MergedStudy) -> DeclaredStudy:
    """Give the page a title and a note that fit these rows, and the measures of prediction."""
    first = study.baseline[FACTOR]
    texts: dict[str, Any] = {
        "title": f"Networks at equal {EQUAL[equal]}",
        "note": METHODS[equal].format(first),
    }
    measures = dict(study.measures)
    if (psnr := measures.get("psnr")) is not None and psnr.of is None:
        for name, value in PREDICTION.items():
            measures.setdefault(name, MeasureEntry(stage=psnr.stage, value=value, optional=True))
    return replace(
        study,
        measures=measures,
        variables=study.variables | {"equal": equal},
        **{key: text for key, text in texts.items() if not is_users(merged, key)},
    )
