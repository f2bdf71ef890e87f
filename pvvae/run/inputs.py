"""The inputs of a run, known by content: recording them, and finding those that have changed.

An input is a file or folder that the stage declares: weights, clips, latents, samples or the code
of a plugin, of its modules or of a network. Results of an input that has changed are refused as out
of date. A finished training run is kept, and only prints a note. An input that is missing does not
count as changed.
"""

import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.addresses import is_remote
from pvvae.arch_edits import ARCH, name_in_arch
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.code import version_of
from pvvae.run.completeness import lost_file
from pvvae.run.data_seen import INDEXES, LATENTS, data_seen, index_digest
from pvvae.run.declarations import NamedInput, declared_inputs
from pvvae.run.fingerprints import (
    INPUTS,
    Fingerprint,
    fingerprint,
    found_at,
    path_in_run,
    peek_config,
    plugin_fingerprint,
    plugin_in_run,
    recorded,
)
from pvvae.stored import former
from pvvae.stored.steps import known_by_index

GENERATOR = "generator.json"
"""In a run of stage latte: the latents that it learns, and where their VAE is."""
CAPTIONS = "captions"
"""The key under which a text-conditioned denoiser records its captions; not a config key."""
MODULES = "modules"
"""In ``INPUTS``: the version and the places of each source file that is used beside the plugins."""
MADE = ("latents", "samples")
"""Inputs that are another run's results, and so can be out of date themselves."""


@dataclass(frozen=True, kw_only=True)
class Change:
    """An input that is no longer what a run recorded."""

    key: str
    input: NamedInput
    then: Fingerprint
    now: Fingerprint

    def __str__(self) -> str:
        steps = ""
        if None not in (self.then.step, self.now.step) and self.then.step != self.now.step:
            steps = f" from the checkpoint of step {self.then.step} to that of {self.now.step}"
        holds, name = self.input.holds, self.input.name.removeprefix(f"{Path.cwd()}/")
        if holds in ("weights", "generator"):
            return f"the weights of {name} have changed{steps}"
        if holds in ("encoder", "code"):
            return f"the {holds} of {name} has changed{steps}"
        what = CAPTIONS if self.key == CAPTIONS else holds.replace("shards", "clips")
        return f"the {what} in {name} have changed{steps}"


class OutOfDateError(ConfigError):
    """The inputs of some results have changed since they were computed."""

    changes: str
    """A description of the changed inputs."""
    digest: str
    """The value of ``accept_data`` that accepts these changes."""


def inputs_of(
    plain: Mapping[str, Any], *, run: Path | None = None, unrecorded: bool = False
) -> dict[str, NamedInput]:
    """The inputs of a resolved config, by key; ``unrecorded`` adds those that it only waits for.

    If ``plain`` is the stored config of ``run``, the paths are made valid in the working folder.
    """
    named = declared_inputs(plain, run).items()
    found = {key: one for key, one in named if unrecorded or one.use != "unrecorded"}
    for name in plain.get("plugins") or ():
        # The key is the file's name, so that reordering or moving the plugins changes nothing.
        key = f"plugins[{Path(name).name}]"
        found[key + "+" * sum(k.startswith(key) for k in found)] = NamedInput("code", name=name)
    for key, one in list(found.items()):
        if run is not None and not is_remote(one.name):
            in_run = plugin_in_run if one.holds == "code" else path_in_run
            found[key] = one = replace(one, name=str(in_run(run, one.name)))
        if one.holds == "generator" and plain.get("vae") is None:  # its own VAE decodes
            with suppress(ConfigError, KeyError, IndexError, TypeError):
                places = read_object(Path(one.name, GENERATOR))["vae"]
                found["vae"] = NamedInput("weights", name=found_at(places, run=Path(one.name))[0])
    return found


def keep_inputs(
    folder: Path,
    plain: Mapping[str, Any],
    *,
    only_new: bool = False,
    unused: Collection[str] = (),
    modules: Collection[Path] = (),
) -> None:
    """Record a run's inputs and ``modules``, but no ``unused`` plugin.

    ``only_new`` keeps the existing records.
    """
    known = recorded(folder)
    for key, one in inputs_of(plain).items():
        if one.name in unused or (key in known and (only_new or one.use == "start")):
            continue
        if not is_remote(one.name) and (now := fingerprint_of(one)) is not None:
            known[key] = now
    if not only_new and (captions := _captions(plain)):
        known[CAPTIONS] = captions[1]
    before = recorded_modules(folder)
    code = before if only_new else [_module_record(file, folder) for file in sorted(modules)]
    if (known, code) != (recorded(folder), before):
        inputs = {key: asdict(one) for key, one in known.items()}
        write_json(folder / INPUTS, {"inputs": inputs, MODULES: code} | formats.stamp())


def recorded_modules(folder: Path) -> list[dict[str, Any]]:
    """The records of a run's source files; none if it has no record."""
    path = folder / INPUTS
    return list(read_object(path).get(MODULES) or ()) if path.is_file() else []


def _module_record(file: Path, run: Path) -> dict[str, Any]:
    places = (
        [name]
        if (name := name_in_arch(file))
        else [os.path.relpath(file, run.resolve()), str(file)]
    )
    return {"version": version_of(file), "places": places}


def changed_modules(folder: Path) -> Iterator[Change]:
    """The source files that differ from a run's record."""
    with expected_form(folder / INPUTS):
        for one in recorded_modules(folder):
            name = one["places"][-1]
            is_arch = not os.path.isabs(name)
            file = ARCH.parent / name if is_arch else Path(found_at(one["places"], run=folder)[0])
            if (version := version_of(file)) and version != one["version"]:
                code, then = NamedInput("code", name=str(file)), Fingerprint(one["version"])
                yield Change(key=MODULES, input=code, then=then, now=Fingerprint(version))


def has_moved(key: str, folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether ``key`` names an input with the content that the run recorded, at any path."""
    one, then = inputs_of(plain).get(key), recorded(folder).get(key)
    now = None if one is None or then is None else fingerprint_of(one, then=then)
    return now is not None and then is not None and now.digest == then.digest


def changed_inputs(folder: Path, plain: Mapping[str, Any] | None = None) -> list[Change]:
    """The inputs that differ from a run's record; ``plain`` defaults to its stored config."""
    run = None
    if plain is None:
        run, stored = folder, peek_config(folder)
        plain = stored if isinstance(stored, dict) else {}
    known, found = recorded(folder), []
    indexed = known_by_index(data_seen(folder), known)
    for key, one in inputs_of(plain, run=run).items():
        then, now = known.get(key), None
        if is_remote(one.name):  # only a run that continues asks a server (``other_data``)
            continue
        if then is not None:
            now = fingerprint_of(one, then=then)
        elif key in indexed and (digest := index_digest(one.name)):
            then, now = Fingerprint(indexed[key]), Fingerprint(digest)
        if then is not None and now is not None and now.digest != then.digest:
            found.append(Change(key=key, input=one, then=then, now=now))
    return [*found, *changed_modules(folder)]


def changed_captions(folder: Path, plain: Mapping[str, Any] | None = None) -> list[Change]:
    """As :func:`changed_inputs`, for the captions that a denoiser has learned from."""
    if (then := recorded(folder).get(CAPTIONS)) is None:
        return []
    found = _captions(plain) if plain else _captions(peek_config(folder), folder)
    if found is None or found[1] == then:
        return []
    return [Change(key=CAPTIONS, input=NamedInput("clips", name=found[0]), then=then, now=found[1])]


def _captions(plain: Mapping[str, Any], run: Path | None = None) -> tuple[str, Fingerprint] | None:
    """The training clips of a denoiser with text, and the fingerprint of their captions."""
    if not plain.get("text"):
        return None
    with suppress(ConfigError, OSError, LookupError, TypeError):
        named = {key: one.name for key, one in inputs_of(plain, run=run).items()}
        if (clips := named.get("latents.train")) is None:
            latents = Path(named[LATENTS])
            clips = str(path_in_run(latents, peek_config(latents)["train"]))
        for index in filter(Path.is_file, (Path(clips, name) for name in INDEXES)):
            return clips, Fingerprint(read_object(index)["details"][CAPTIONS]["sha256"])
    return None


def notes_on_inputs(folder: Path, plain: Mapping[str, Any]) -> list[str]:
    """Warnings about changed or incomplete inputs that do not stop the run."""
    lines = []
    if found := [*changed_inputs(folder, plain), *changed_captions(folder, plain)]:
        lines.append(f"{folder}: since it began, {in_words(found)}; a new run=... starts afresh")
    for key, one in inputs_of(plain).items():
        name = one.name
        if one.holds == "latents" and (lost := lost_file(Path(name))):
            lines.append(f"{key}: {name}: {lost} is missing; repeat the extraction to restore it")
        is_made = one.holds in MADE and (Path(name) / "config.yaml").is_file()
        if is_made and (found := changed_inputs(Path(name))):
            lines.append(f"{key}: {name} is out of date: {in_words(found)}")
    return lines


def in_words(changes: list[Change]) -> str:
    """Describe the changed inputs in a clause, for use in a message."""
    return ", and ".join(dict.fromkeys(map(str, changes)))


def fingerprint_of(one: NamedInput, *, then: Fingerprint | None = None) -> Fingerprint | None:
    """The input's current fingerprint, or ``then`` if that matches by a former sampling."""
    if one.holds == "code":
        return plugin_fingerprint(one.name)
    name, encoder = one.name, one.holds == "encoder"
    now = fingerprint(name, encoder=encoder)
    if None not in (then, now) and now != then:
        earlier = (fingerprint(name, encoder=encoder, sampling=one) for one in former.SAMPLINGS)
        return then if then in earlier else now
    return now
