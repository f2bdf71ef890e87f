"""What finished runs no longer need: finding it, listing it with sizes, and deleting it."""

import functools
import os
import re
import shlex
import shutil
from collections import Counter
from collections.abc import Collection, Iterable, Iterator
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from pathlib import Path

from launchers.doctor.findings import in_bytes
from launchers.outputs import OWN
from launchers.slurm.queue import JOBS, queued_jobs, read_jobs
from launchers.status.runs import is_locked
from pvvae.config.reading import read_text
from pvvae.errors import ConfigError, one_line
from pvvae.files import find_below
from pvvae.run import checkpoints
from pvvae.run.checkpoints import damage, read_manifest
from pvvae.run.completeness import CHECKPOINT, FILES, MANIFEST, lost_weights, recorded_files
from pvvae.run.data_seen import value_at
from pvvae.run.fingerprints import (
    REPLACED,
    digest_of,
    fingerprint,
    home_of,
    peek_config,
    recorded,
    replaced_versions,
)
from pvvae.run.folder import (
    ABANDONED,
    abandoned_folders,
    checkpoint_folders,
    is_finished,
    is_run,
    run_of,
    runs_below,
    step_of_folder,
)
from pvvae.run.inputs import inputs_of
from pvvae.run.optimizer_states import PARTS, optimizer_bytes, remove_optimizer
from pvvae.run.processes import lock_folder
from pvvae.run.readers import content_of, is_borrowed, readers_of
from pvvae.study.runs.staleness import A_RUN

LOSSES = {
    "replaced": "Replaced runs. Their models are lost, and earlier settings train them again.",
    "checkpoints": "Older checkpoints. These steps can no longer be exported, scored or branched "
    "from.",
    "optimizers": "Optimizer states. The weights stay, but these runs can no longer train for "
    "longer or branch.",
}
"""The kinds of files in the order of their deletion, and what is lost with each."""
WHOLE = re.compile(
    r"^(\d+) of \1 runs .* are finished|^\w.* finished, with .* \((\d+) of \2 runs\)\.$",
    re.MULTILINE,
)
"""Matches the line in a study's report which says that all its runs are finished, in the wording of
earlier releases or of this one."""


@dataclass(frozen=True)
class Item:
    """A folder to delete, or a checkpoint that can lose its optimizer's state."""

    kind: str
    path: Path
    remark: str = ""

    @property
    def places(self) -> list[Path]:
        """The folders that hold its files, with those behind the links of a replaced run."""
        links = [path for path in (self.path / "checkpoints", self.path) if path.is_symlink()]
        return [*(path.resolve() for path in links), self.path]


class Survey:
    """Finds the deletable ``items`` below a folder, and why other paths are ``kept``."""

    def __init__(
        self, folder: Path, *, keep: Collection[str] = (), also: Collection[str] = ()
    ) -> None:
        self.items: list[Item] = []
        self.kept: dict[Path, str] = {}
        self._paths: dict[Path, Path] = {}  # each of these maps an input to a run that reads it
        self._digests: dict[str, Path] = {}
        self._awaited: dict[Path, Path] = {}
        self._queue = functools.cache(queued_jobs)  # asked only if jobs were submitted
        self._links: dict[Path, Path] = {}  # from a target to a link that leads there
        runs = [run for run in runs_below(folder) if not self._is_elsewhere(run, folder)]
        homes = (folder.absolute(), *(run.resolve() for run in runs))
        above = (parent for home in homes for parent in home.parents)
        roots = {p for p in (Path("runs").absolute(), *above) if p.name == "runs"}
        around = [path.parent for root in roots for path in find_below(root, "config.yaml")]
        around += [one for run in runs for path in _saved(run) for one in readers_of(path)]
        for root in (folder, *roots):
            self._links |= {link.resolve(): link for link in _links_below(root)}
        replaced = _replaced(runs, folder)
        own = {place.resolve() for item in replaced for place in item.places}
        self._leaving = own
        for real, run in {run.resolve(): run for run in (*around, *runs)}.items():
            if real not in own:
                self._note_inputs(run)
        present = {found.digest for run in runs if (found := fingerprint(str(run)))}
        # A replaced run that stays may read another one, which must then stay too.
        while staying := [r for r in replaced if "replaced" in keep or self._stays(r, present)]:
            for item in staying:
                replaced.remove(item)
                self._leaving.discard(item.path.resolve())
                self._note_inputs(item.path)
        self.items += replaced
        for run in (run for run in runs if checkpoint_folders(run / "checkpoints")):
            if why := self._why_whole(run):
                self.kept[run] = why
            else:
                self.items += self._of_run(run, keep, also)

    def _is_elsewhere(self, run: Path, folder: Path) -> bool:
        """Whether a link leads out of ``folder`` to another project's run, which is left alone."""
        real, holder = run.resolve(), (run / "checkpoints").resolve().parent
        if holder != real and is_run(holder):
            real = holder
        elif real.is_relative_to(folder.resolve()) or not is_borrowed(run):
            return False
        self.kept[run] = f"it links to {real}; name that folder to free it"
        return True

    def _note_inputs(self, run: Path) -> None:
        if not (
            os.access(run / "config.yaml", os.R_OK)
            and isinstance(plain := peek_config(run), dict)
            and "stage" in plain
        ):
            return
        self._digests |= {one.digest: run for one in recorded(run).values()}
        inputs = inputs_of(plain, run=run, unrecorded=True).values()
        paths = {Path(one.name).resolve(): run for one in inputs}
        self._paths |= paths
        if REPLACED not in run.parts and not is_finished(run):
            self._awaited |= paths

    def _reader(self, path: Path, digest: str | None) -> str:
        """Say which run names something in ``path``, or was made from its contents."""
        real = path.resolve()
        naming = (run for named, run in self._paths.items() if named.is_relative_to(real))
        run = next(naming, self._digests.get(digest or ""))
        return f"{os.path.relpath(run)} reads it" if run else ""

    def _noted_reader(self, checkpoints: Iterable[Path]) -> str:
        """Say which run, in any project, has left a note that it reads one of these."""
        runs = (run for path in checkpoints for run in readers_of(path))
        staying = (run for run in runs if run.resolve() not in self._leaving)
        return next((f"{os.path.relpath(run)} reads it" for run in staying), "")

    def _link_to(self, path: Path) -> str:
        real = path.resolve()
        links = (link for target, link in self._links.items() if target.is_relative_to(real))
        return next((f"{os.path.relpath(link)} links to it" for link in links), "")

    def _stays(self, item: Item, present: Collection[str]) -> bool:
        run, found = item.path, fingerprint(str(item.path))
        known = OWN | {name.partition("/")[0] for name in recorded_files(run)}
        if is_run(run) and peek_config(run).get("stage") == "evaluate_overfit":
            known |= {"export", "index.html"}
        entries = [*run.glob("[!.]*"), *run.glob("checkpoints/[!.]*")]
        entries += run.glob(f"checkpoints/{ABANDONED}*/[!.]*")
        known |= {path.parent.name for path in abandoned_folders(run / "checkpoints")}
        # Training again may have given the same files, which their readers then find in its place.
        home = home_of(run)
        again = set(map(content_of, _saved(home) or [home]))
        steps = [path for path in entries if CHECKPOINT.fullmatch(path.name)]
        why = (
            self._reader(run, found.digest if found and found.digest not in present else None)
            or self._noted_reader(p for p in _saved(run) or [run] if content_of(p) not in again)
            or self._link_to(run)
            or _foreign(path for path in entries if path.name not in known and path not in steps)
            or _foreign(path for step in steps for path in _added_files(step))
            or _foreign(place for place in item.places if place.parent.name != REPLACED)
            or "it is running" * is_locked(run)
        )
        if why:
            self.kept[run] = why
        return bool(why)

    def _why_whole(self, run: Path) -> str:
        """The reason to keep all of a training run's files; empty if some may be deleted."""
        if is_locked(run):
            return "it is running"
        if not is_finished(run) or lost_weights(run):
            return "it is not finished"
        if reader := self._awaited.get(run.resolve()):
            return f"{os.path.relpath(reader)} reads it, and is not finished"
        for home in (run, *run.absolute().parents[:3]):
            if any(job["job"] in self._queue() for job in read_jobs(home / JOBS)):
                return f"{os.path.relpath(home)} has jobs in Slurm's queue"
        if A_RUN.match(str(run.absolute())):
            # Runs that a study has yet to begin may export this one's steps, or branch from them.
            page = run.absolute().parents[2] / "study.md"
            if is_locked(page.parent) or not (page.is_file() and WHOLE.search(read_text(page))):
                return "its study is not finished"
        return ""

    def _of_run(self, run: Path, keep: Collection[str], also: Collection[str]) -> Iterator[Item]:
        folders = checkpoint_folders(run / "checkpoints")
        best = checkpoints.best(run / "checkpoints")
        chosen = value_at(peek_config(run), "loop.keep_steps") or ()
        for path in _saved(run):
            is_older = path != folders[-1] and "checkpoints" not in keep
            marks: dict[str, str] = {}
            if is_older and best and best.folder == path:
                marks["best"] = "has the best validation score"
            if path in folders and step_of_folder(path) in chosen:
                marks["keep_steps"] = "is in loop.keep_steps"
            elif path == _before_cooldown(run):
                marks["keep_steps"] = "is needed to train for longer"
            protecting = [name for name in marks if name not in also]
            manifest = read_manifest(path) or {}
            digest = manifest.get("digest") or digest_of(manifest.get("files"))
            why = "it is a link" * path.is_symlink() or "it is damaged" * (not manifest)
            why = why or self._reader(path, digest if is_older else None)
            if is_older:
                why = why or self._noted_reader([path]) or self._link_to(path)
            if why := why or _foreign(_added_files(path) if is_older else ()):
                self.kept[path] = why
            elif protecting:
                options = " ".join(f"--also {name}" for name in protecting)
                self.kept[path] = f"it {' and '.join(marks.values())} ({options} frees it)"
            elif is_older:
                remarks = [*marks.values(), *["abandoned after a collapse"] * (path not in folders)]
                yield Item("checkpoints", path, "; ".join(remarks))
            elif "optimizers" not in keep and any(map(optimizer_bytes, path.glob(PARTS))):
                yield Item("optimizers", path)


def _saved(run: Path) -> list[Path]:
    return [*abandoned_folders(run / "checkpoints"), *checkpoint_folders(run / "checkpoints")]


def _links_below(folder: Path) -> Iterator[Path]:
    """The symbolic links below a folder, except those in hidden folders, which are ours."""
    with suppress(OSError), os.scandir(folder) as entries:
        for entry in entries:
            if entry.is_symlink():
                yield Path(entry)
            elif entry.is_dir() and not entry.name.startswith("."):
                yield from _links_below(Path(entry))


def _before_cooldown(run: Path) -> Path | None:
    """The checkpoint from which a longer run would branch, if the run has a cooldown."""
    plain = peek_config(run)
    if value_at(plain, "optimizer.schedule") != "cooldown":
        return None
    start = plain["steps"] - max(1, round(plain["optimizer"]["cooldown"] * plain["steps"]))
    folders = checkpoint_folders(run / "checkpoints")
    return max((path for path in folders if step_of_folder(path) <= start), default=None)


def _replaced(runs: Collection[Path], folder: Path) -> list[Item]:
    """The replaced runs, and their files on other disks to which no link leads any more."""
    homes = {folder, *(run.parent for run in runs if run != folder)}
    paths = sorted(path for home in homes for path in home.glob(f"{REPLACED}/*-*"))
    paths = [path for path in paths if path.name.rpartition("-")[2].isdecimal()]
    for run in runs:
        targets = (path.resolve() for path in (run, run / "checkpoints") if path.is_symlink())
        paths += (path for place in (run, *targets) for path in replaced_versions(place))
    found, seen = [], set[Path]()
    for path in filter(Path.is_dir, paths):
        if path.resolve() not in seen:
            saved = checkpoint_folders(path / "checkpoints") or checkpoint_folders(path)
            steps = ", ".join(str(step_of_folder(one)) for one in saved)
            found.append(Item("replaced", path, steps and f"steps {steps}"))
            seen.update(place.resolve() for place in found[-1].places)
    return found


def _added_files(checkpoint: Path) -> Iterator[Path]:
    """The files in a checkpoint's folder that its manifest does not list."""
    listed = {MANIFEST, *(read_manifest(checkpoint) or {}).get("files", ())}
    files = filter(Path.is_file, checkpoint.rglob("[!.]*"))
    return (path for path in files if str(path.relative_to(checkpoint)) not in listed)


def _foreign(paths: Iterable[Path]) -> str:
    return next((f"{path} may be your own" for path in paths), "")


def _freed(item: Item, links: Counter[tuple[int, int]]) -> int:
    """The bytes that an item frees. A file that branches share counts with its last hard link."""
    rewrites, total = item.kind == "optimizers", 0
    for place in (place for place in item.places if not place.is_symlink()):
        for path in filter(Path.is_file, place.glob(PARTS if rewrites else "**/*")):
            facts = path.lstat()
            key = facts.st_dev, facts.st_ino
            if facts.st_nlink > 1:
                links[key] += 1
            total += facts.st_size * (facts.st_nlink in (1, links[key]))
            total -= facts.st_size - optimizer_bytes(path) if rewrites else 0
    return total


def _delete(items: Collection[Item]) -> None:
    with ExitStack() as locks:
        for run in {run_of(item.path) for item in items if item.kind != "replaced"}:
            locks.enter_context(lock_folder(run, patience=0))
            if problem := damage(last := checkpoint_folders(run / "checkpoints")[-1]):
                raise ConfigError(
                    f"{last}: damaged ({problem}), so nothing was deleted; restore it, or delete "
                    "it and repeat the run's command"
                )
        for item in items:
            if item.kind == "optimizers":
                remove_optimizer(item.path)
                continue
            for place in item.places:
                if place.is_symlink():
                    place.unlink()
                else:
                    _remove(place)
                if place.parent.name == REPLACED:
                    with suppress(OSError):  # it still holds something
                        place.parent.rmdir()


def _remove(folder: Path) -> None:
    """Delete a folder, manifests last, so that an interrupted deletion can be resumed."""
    for path in sorted(folder.rglob("*"), key=lambda path: path.name in (MANIFEST, FILES)):
        if not path.is_dir():
            path.unlink()
    shutil.rmtree(folder)


def print_unneeded(
    folder: Path, *, keep: Collection[str], also: Collection[str] = (), delete: bool
) -> None:
    """List what the runs below ``folder`` no longer need, and with ``delete`` delete it.

    The best checkpoint and those of ``loop.keep_steps`` stay, unless ``also`` names them.

    Raises:
        ConfigError: if the folder has no runs, a run is damaged, or the disk refuses.
    """
    survey, links = Survey(folder, keep=keep, also=also), Counter[tuple[int, int]]()
    sizes = {}
    for item in (item for kind in LOSSES for item in survey.items if item.kind == kind):
        if (size := _freed(item, counted := links.copy())) < 0:
            survey.kept[item.path] = (
                "hard links share its files, so rewriting them would free nothing"
            )
        else:
            sizes[item], links = size, counted
    for kind, loss in LOSSES.items():
        if items := [item for item in sizes if item.kind == kind]:
            print(f"{loss} (--keep {kind})")
        for item in items:
            remarks = [item.remark, *(f"files in {place}" for place in item.places[:-1])]
            line = f"{in_bytes(sizes[item]):>12}  {item.path}  {'; '.join(filter(None, remarks))}"
            print(line.rstrip(), flush=True)
    for path, why in survey.kept.items():
        print(one_line(f"Keeping {path}: {why}."))
    total = in_bytes(sum(sizes.values()))
    if not sizes:
        print(f"{folder} has nothing to delete.")
    elif delete:
        try:
            _delete(sizes)
        except OSError as error:
            raise ConfigError(
                f"{error.filename}: cannot be deleted ({error.strerror}); check its permissions, "
                "and repeat the command"
            ) from None
        print(f"Freed {total}.")
    else:
        words = ["pvvae", "status", str(folder), "--unneeded", *(f"--keep={one}" for one in keep)]
        words += [f"--also={one}" for one in also]
        print(f"Nothing was deleted. To free {total}, run: {shlex.join(words)} --delete")
