"""Which version of the user's code a run executes.

A run that has begun continues from its own copy, and its weights are always opened with that copy.
A new run takes the copy that its pipeline or study has made for it, or else makes one as it starts.
Either way, no edit reaches a process once it has been planned.
"""

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from arch import registry
from arch.plugins import COPY, copies_in_use, plugin_file, source_of, using
from pvvae import config as codec
from pvvae.arch_edits import (
    ARCH,
    PRESENT,
    RELEASED,
    checksums,
    chosen_edits,
    keep_released,
    name_in_arch,
    source_in_arch,
)
from pvvae.errors import ConfigError
from pvvae.launch import exported
from pvvae.packages import ARCH_VARIABLE
from pvvae.run.code import imported_files
from pvvae.run.copies import Snapshot, read_copy
from pvvae.run.data_seen import DIGITS
from pvvae.run.declarations import NETWORK_INPUTS, declared_inputs, interface_of
from pvvae.run.fingerprints import digest_of
from pvvae.run.folder import is_begun, is_finished, is_run, read_config, run_of
from pvvae.run.inputs import changed_modules, in_words
from pvvae.run.outdated import blocking
from pvvae.run.resume import is_accepted, is_longer
from pvvae.run.trust import check_copy, is_trusted, refusal, remember_copy, stored_plugins


@contextmanager
def running(
    path: Path,
    sets: Mapping[str, Any],
    *,
    starts: bool = False,
    restart: Callable[[str], None] | None = None,
) -> Iterator[str]:
    """Let the block load and run a config with its run's code, and yield a note for the user.

    Args:
        path: the config's file.
        sets: its overrides.
        starts: whether this process runs the stage, and does not only check and launch it.
        restart: starts this process again, which it must to import another version of ``arch``.
            It is given the note.

    Raises:
        ConfigError: if the run's copy is damaged, or is code that the user has not named.
    """
    plain: dict[str, Any] = {}
    with suppress(ConfigError):  # the block reports it
        plain = codec.apply_values(codec.read_yaml(path), sets)
    names = plain.get("plugins")
    plain["plugins"] = list(map(str, names)) if isinstance(names, list | tuple) else []
    run = Path(str(plain.get("run")))
    keeps, note = _keeps_its_code(run, plain)
    copy = read_copy(run / COPY) if keeps else None
    is_named = path.resolve() == (run / "config.yaml").resolve()
    if copy and copy.plugins and not is_named:
        check_copy(copy, plain, folder=run, is_named=True)
    with using(copy), registry.borrowing(), ExitStack() as stack:
        # The first network decides, so that a process restarts at most once.
        for other in (_scored_runs(plain) or [run] * keeps)[:1] if restart or not starts else ():
            if version := _arch_of(other, is_named=is_named and other == run):
                stack.enter_context(exported({ARCH_VARIABLE: version}))
                if restart:
                    restart(note)
        files = list(map(plugin_file, plain["plugins"]))
        if starts and any(source_of(file) == file and file.is_file() for file in files):
            used = (source_of(file) for file in imported_files(files) if file.suffix == ".py")
            if any(file.is_file() and b"sys.path" in file.read_bytes() for file in used):
                codec.load_plugins(plain)  # only then can its imports be followed
            folder = Path(stack.enter_context(TemporaryDirectory(prefix="pvvae_code_")))
            Snapshot([plain], arch=False).write(folder)
            stack.enter_context(using(read_copy(folder)))
        yield note


def _keeps_its_code(run: Path, plain: Mapping[str, Any]) -> tuple[bool, str]:
    """Whether a run goes on with the code that it began with, and a line about any edit."""
    try:
        copies_in_use()
    except ValueError as error:
        raise ConfigError(str(error)) from None
    if not is_begun(run):
        return False, ""
    stored = read_config(run)
    is_done = is_finished(run) and not is_longer(run, plain)
    if is_done and not interface_of(stored, run).trains:  # an edit outdates its results
        return False, ""
    if not (stored.get("plugins") or any(changed_modules(run))):
        return True, ""
    found = blocking(run, stored | {"plugins": plain["plugins"]}, done=False)
    digest = digest_of([one.now.digest for one in found])
    if not (edits := [one for one in found if one.input.holds == "code"]):
        return True, ""
    if is_accepted(digest, plain) or (stored.get("plugins") and not (run / COPY).is_dir()):
        return False, ""
    note = f"{run}: keeps the code it began with, although {in_words(edits)}; a new run=... gets "
    return True, note + "the edit" + f", and so does accept_data={digest[:DIGITS]}" * (not is_done)


def _scored_runs(plain: Mapping[str, Any]) -> list[Path]:
    """The runs whose networks a config uses without training anything."""
    inputs = () if "optimizer" in plain else declared_inputs(plain).values()
    runs = (run_of(Path(one.name)) for one in inputs if one.holds in NETWORK_INPUTS)
    return list(filter(is_run, runs))


def _arch_of(run: Path, *, is_named: bool = False) -> str | None:
    """The version of ``arch`` that a run needs, if it is not this process's and can be had."""

    def differs() -> bool:
        return any(name_in_arch(Path(one.input.name)) for one in changed_modules(run))

    if os.environ.get(ARCH_VARIABLE) == PRESENT or not differs():
        return None
    copy = read_copy(run / COPY)
    version = str(copy.folder) if copy and chosen_edits(str(copy.folder)) else RELEASED
    with exported({ARCH_VARIABLE: version}):
        if differs() or any(source_in_arch(ARCH.parent / name) is None for name in checksums()):
            return None
    if copy and version != RELEASED and not (is_named or is_trusted(copy)):
        raise refusal(copy.folder, run)
    return version


def check_arch(run: Path) -> None:
    """Refuse to use a run's weights with other code in ``arch`` than they were trained with.

    Raises:
        ConfigError: naming the edited file, and the variable that brings the run's version back.
    """
    run = run_of(run)
    if os.environ.get(ARCH_VARIABLE) == PRESENT or not is_run(run):
        return
    if edits := [one for one in changed_modules(run) if name_in_arch(Path(one.input.name))]:
        version = _arch_of(run, is_named=True)
        own = f"set {ARCH_VARIABLE}={version} to use its own version" if version else "undo that"
        raise ConfigError(
            f"{run}: since it was trained, {in_words(edits)}; {own}, or set "
            f"{ARCH_VARIABLE}={PRESENT} to use the files as they are"
        )


def keep_code(snapshot: Snapshot, folder: Path) -> None:
    """Store a copy as the user's own, unless it is there already or there is nothing to copy."""
    keep_released()
    if snapshot.files and not snapshot.is_in(folder):
        snapshot.write(folder)
    if snapshot.files:
        remember_copy(snapshot.digest)


@contextmanager
def code_of(run: Path, plain: Mapping[str, Any]) -> Iterator[None]:
    """Let the block decode a stored run's config with the plugins that the run was made with.

    Raises:
        ConfigError: if they are not named as files, are not trusted, or cannot be imported.
    """
    with registry.borrowing():
        codec.load_plugins({"plugins": list(map(str, stored_plugins(run_of(run), plain)))})
        yield
