"""The inputs of a run, known by content: recording them, and finding those that have changed.

An input is whatever a key of the config names: weights, clips, latents or samples. Results that
were computed from an input which has changed are refused as out of date. A finished training run
stays what it is, and only says so. An input that is gone has not changed.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.addresses import is_remote
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.run.completeness import lost_file
from pvvae.run.data_seen import INDEXES, LATENTS, data_named, data_seen, index_digest
from pvvae.run.fingerprints import INPUTS, Fingerprint, fingerprint, recorded
from pvvae.run.places import found_at, path_in_run, peek_config

GENERATOR = "generator.json"
"""In a run of stage latte: the latents that it learns, and where their VAE is."""
WEIGHTS = (
    "vae",
    "weights",
    "predictor",
    "image_vae",
    "latte",
    "teacher",
    "init",
    "model",
    "control",
    "c3d",
    "c3d_mean",
    "judges",
)
KEYS = (
    *WEIGHTS,
    "clips",
    "real",
    "first",
    "manifest",
    "samples",
    "nearest",
    "subset",
    "validation",
    "picked",
    "encoded",
)
"""Keys that name an input, at any depth of a config; so do those of ``data_seen.DATA``."""
CAPTIONS = "captions"
"""Recorded like an input by a denoiser with text, though no key names them."""
MADE = (LATENTS, "samples")
"""Inputs that are another run's results, and so can be out of date themselves."""


@dataclass(frozen=True, kw_only=True)
class Change:
    """An input that is no longer what a run recorded."""

    key: str
    name: str
    then: Fingerprint
    now: Fingerprint
    encoder: bool = False
    """Whether only the encoder counts."""

    def __str__(self) -> str:
        steps = ""
        if None not in (self.then.step, self.now.step) and self.then.step != self.now.step:
            steps = f" from the checkpoint of step {self.then.step} to that of {self.now.step}"
        if self.key.rpartition(".")[2].partition("[")[0] in WEIGHTS:
            what = "the encoder of {} has" if self.encoder else "the weights of {} have"
        else:
            what = f"the {self.key if self.key in (*MADE, CAPTIONS) else 'clips'} in {{}} have"
        name = self.name.removeprefix(f"{Path.cwd()}/")
        return f"{what.format(name)} changed{steps}"


class OutOfDateError(ConfigError):
    """Results are of inputs that have changed since."""

    changes: str
    """Which ones, in words."""
    digest: str
    """What ``accept_data`` accepts them by."""


def inputs_named(plain: Mapping[str, Any], *, run: Path | None = None) -> dict[str, str]:
    """The inputs of a config, by the path of their key.

    Args:
        plain: the resolved config.
        run: whose stored config it is; paths then hold in the present working folder.
    """
    if str(plain.get("stage")).startswith("measure_"):  # speed does not depend on any
        return {}
    found = dict(_named(plain, "")) | data_named(plain)
    if run is not None:
        local = [key for key, name in found.items() if not is_remote(name)]
        found |= {key: str(path_in_run(run, found[key])) for key in local}
    if "latte" in found and plain.get("vae") is None:  # the generator's own VAE decodes
        latte = Path(found["latte"])
        with suppress(ConfigError, KeyError, IndexError, TypeError):
            found["vae"] = found_at(read_object(latte / GENERATOR)["vae"], run=latte)[0]
    return found


def keep_inputs(folder: Path, plain: Mapping[str, Any], *, only_new: bool = False) -> None:
    """Record the inputs of a run; with ``only_new``, those that had no fingerprint before."""
    known = recorded(folder)
    for key, name in inputs_named(plain).items():
        if key in known and (only_new or key == "init"):
            continue
        if not is_remote(name) and (now := _fingerprint(key, name, plain)) is not None:
            known[key] = now
    if not only_new and (captions := _captions(plain)):
        known[CAPTIONS] = captions[1]
    if known != recorded(folder):
        inputs = {key: asdict(one) for key, one in known.items()}
        write_json(folder / INPUTS, {"inputs": inputs} | formats.stamp())


def has_moved(key: str, folder: Path, plain: Mapping[str, Any]) -> bool:
    """Whether ``key`` names the input that the run recorded, in whatever place."""
    name, then = inputs_named(plain).get(key), recorded(folder).get(key)
    now = None if name is None or then is None else _fingerprint(key, name, plain, then=then)
    return now is not None and then is not None and now.digest == then.digest


def changed_inputs(folder: Path, plain: Mapping[str, Any] | None = None) -> list[Change]:
    """The inputs that differ from a run's record; ``plain`` defaults to its stored config."""
    run = None
    if plain is None:
        run, stored = folder, peek_config(folder)
        plain = stored if isinstance(stored, dict) else {}
    known, seen, found = recorded(folder), data_seen(folder), []
    for key, name in inputs_named(plain, run=run).items():
        then, now = known.get(key), None
        if is_remote(name):  # only a run that goes on asks a server (``other_data``)
            continue
        if then is not None:
            now = _fingerprint(key, name, plain, then=then)
        elif key in seen and (digest := index_digest(name)):  # all that earlier releases recorded
            then, now = Fingerprint(seen[key]), Fingerprint(digest)
        if then is not None and now is not None and now.digest != then.digest:
            encoder = only_encodes(key, plain)
            found.append(Change(key=key, name=name, then=then, now=now, encoder=encoder))
    return found


def changed_captions(folder: Path, plain: Mapping[str, Any] | None = None) -> list[Change]:
    """As :func:`changed_inputs`, for the captions that a denoiser has learned from."""
    if (then := recorded(folder).get(CAPTIONS)) is None:
        return []
    found = _captions(plain) if plain else _captions(peek_config(folder), folder)
    if found is None or found[1] == then:
        return []
    return [Change(key=CAPTIONS, name=found[0], then=then, now=found[1])]


def _captions(plain: Mapping[str, Any], run: Path | None = None) -> tuple[str, Fingerprint] | None:
    """The training clips of a denoiser with text, and the fingerprint of their captions."""
    if not plain.get("text"):
        return None
    with suppress(ConfigError, OSError, LookupError, TypeError):
        named = inputs_named(plain, run=run)
        if (clips := named.get("latents.train")) is None:
            latents = Path(named[LATENTS])
            clips = str(path_in_run(latents, peek_config(latents)["train"]))
        for index in filter(Path.is_file, (Path(clips, name) for name in INDEXES)):
            return clips, Fingerprint(read_object(index)["details"][CAPTIONS]["sha256"])
    return None


def notes_on_inputs(folder: Path, plain: Mapping[str, Any]) -> list[str]:
    """Lines about changes that do not stop a run."""
    lines = []
    if found := [*changed_inputs(folder, plain), *changed_captions(folder, plain)]:
        lines.append(f"{folder}: since it began, {in_words(found)}; a new run=... starts afresh")
    for key, name in inputs_named(plain).items():
        if key == LATENTS and (lost := lost_file(Path(name))):
            lines.append(f"{key}: {name}: {lost} is missing; repeat the extraction to restore it")
        is_made = key in MADE and (Path(name) / "config.yaml").is_file()
        if is_made and (found := changed_inputs(Path(name))):
            lines.append(f"{key}: {name} is out of date: {in_words(found)}")
    return lines


def in_words(changes: list[Change]) -> str:
    """Changes as a part of a sentence."""
    return ", and ".join(dict.fromkeys(map(str, changes)))


def _named(part: Any, where: str) -> Iterator[tuple[str, str]]:
    if isinstance(part, list | tuple):
        for i, item in enumerate(part):
            yield from _named(item, f"{where}[{i}]")
    for key, value in part.items() if isinstance(part, Mapping) else ():
        path = f"{where}.{key}" if where else key
        if key in KEYS and isinstance(value, str) and value:
            yield path, value
        elif key == "judges" and isinstance(value, list | tuple):
            yield from ((f"{path}[{i}]", str(name)) for i, name in enumerate(value))
        else:
            yield from _named(value, path)


def only_encodes(key: str, plain: Mapping[str, Any]) -> bool:
    """Whether a key names a VAE of which only the encoder is used."""
    return key == "latents.vae" or (key, plain.get("stage")) == ("vae", "extract_latents")


def _fingerprint(
    key: str, name: str, plain: Mapping[str, Any], *, then: Fingerprint | None = None
) -> Fingerprint | None:
    """The input's fingerprint now; ``then`` if that is how an earlier release recorded the same."""
    encoder = only_encodes(key, plain)
    now = fingerprint(name, encoder=encoder)
    if None not in (then, now) and now != then:
        return then if fingerprint(name, encoder=encoder, former=True) == then else now
    return now
