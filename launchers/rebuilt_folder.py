"""The folder into which ``pvvae reconstruct`` writes many videos, and its record of them.

The record is a hidden file of JSON lines. The first line says which VAE and options made the
folder, and each later one describes a finished video. A repeated command so makes only what is
missing, however the last one ended.
"""

import hashlib
import inspect
import json
import math
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.closing import counted
from launchers.outputs import check_output
from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.files import raise_if_unwritable, write_text
from pvvae.run.locks import lock

if TYPE_CHECKING:
    from torch import nn

SCORES = "scores.csv"
COLUMNS = ("video", "psnr", "worst_frame_psnr", "worst_frame", "ssim", "frames", "notes", "error")
RECORD = ".reconstructed.jsonl"
UNFINISHED = ".reconstructing.mp4"
"""The name of a video until it is recorded."""

Row = dict[str, Any]


def network_digest(network: nn.Module, settings: object) -> str:
    """A digest of a network's weights, of its ``settings``, and of the user's code in it."""
    import torch

    from arch.plugins import LIBRARIES, original_of
    from arch.registry import SHIPPED
    from pvvae.run.code import edits_among, imported_files

    digest = hashlib.sha256(json.dumps(settings, sort_keys=True, default=str).encode())
    for name, value in sorted(network.state_dict().items()):
        if isinstance(value, torch.Tensor):
            digest.update(name.encode())
            digest.update(value.cpu().contiguous().flatten().view(torch.uint8).numpy().data)
    own, ours = set[Path](), set[Path]()
    for kind in dict.fromkeys(type(module) for module in network.modules()):
        with suppress(OSError, TypeError):  # a class may have no file
            file = Path(inspect.getfile(kind))
            if kind.__module__.startswith("arch."):
                ours.add(file)
            elif LIBRARIES.isdisjoint(file.parts) and not kind.__module__.startswith(SHIPPED):
                digest.update(file.read_bytes())
                own.add(original_of(file.resolve()))
    for edit in sorted(edits_among(imported_files(own | ours) - own).values()):
        digest.update(edit.encode())
    return digest.hexdigest()


class RebuiltFolder:
    """The reconstructions of a folder's videos, which all come from one VAE and one set of options.

    Earlier results that have to go are removed only once the first new video is complete.
    """

    def __init__(self, out: Path, targets: Mapping[Path, Path], *, overwrite: bool) -> None:
        """Read the record of ``out``, and keep other commands out of it until :meth:`close`.

        Args:
            out: the folder.
            targets: the file to write for each video.
            overwrite: whether to begin anew, and to replace files that the record does not list.

        Raises:
            ConfigError: if such files are in the way, or another command is writing the folder.
        """
        self._out, self._targets, self._overwrite = out, targets, overwrite
        self._maker: dict[str, Any] = {}
        self._continues = False
        self.rows: dict[Path, Row] = {}
        """The scores of each video that is finished, or the error of one that cannot be made."""
        self._check_unrecorded(*_read(out / RECORD))
        try:
            out.mkdir(parents=True, exist_ok=True)
            self._record = (out / RECORD).open("a")
        except OSError as error:
            raise_if_unwritable(error, out)
            raise
        try:
            lock(self._record)
        except BlockingIOError:
            self._record.close()
            raise ConfigError(
                f"{out}: another command is writing this folder; wait for it, or name another one"
            ) from None
        except OSError:  # some network disks have no locks
            pass
        self._former, self._entries = _read(out / RECORD)

    def _check_unrecorded(self, maker: Mapping[str, Any], entries: Mapping[str, Row]) -> None:
        for target in (*self._targets.values(), self._out / SCORES):
            is_own = self._name(target) in entries or (bool(maker) and target.name == SCORES)
            check_output(target, overwrite=self._overwrite or is_own)

    def resume(self, *, vae: str, options: Mapping[str, Any], memory: int | None) -> None:
        """Fill ``rows`` with the videos that this VAE has already made with these options.

        Args:
            vae: its :func:`network_digest`.
            options: those that change a result, by their flags.
            memory: the option ``--memory``, which matters only for videos that were cut to fit.

        Raises:
            ConfigError: if the folder has the results of another VAE, or of other options.
        """
        from pvvae.run.progress import tracked

        self._maker = json.loads(json.dumps({"vae": vae, "options": options}))
        self._continues = self._former == self._maker and not self._overwrite
        if not self._continues:
            self._check_replaceable()
            return
        for video, target in tracked(self._targets.items(), "checking finished videos"):
            entry = self._entries.get(self._name(target))
            if entry is None or entry.get("memory", memory) != memory:
                continue
            if (entry["source"], entry["result"]) == (_digest(video), _digest(target)):
                self.rows[video] = entry["row"]
        self._append("")  # a kill may have cut the last line short

    def _check_replaceable(self) -> None:
        if self._overwrite or not any((self._out / name).exists() for name in self._entries):
            return
        what = "another VAE, or of other weights of this one"
        if self._former["vae"] == self._maker["vae"]:
            then, now = self._former["options"], self._maker["options"]
            flags = [flag for flag in then | now if then.get(flag) != now.get(flag)]
            what = f"a command that differed in {' and '.join(flags)}"
        raise ConfigError(
            f"{self._out}: has the videos of {what}; name another folder, or give --overwrite to "
            "replace them all"
        )

    @property
    def is_untouched(self) -> bool:
        """Whether the folder still has only what it had before, of which nothing is kept."""
        return not self._continues

    def unfinished(self, video: Path) -> Path:
        """The file to which a video's reconstruction is written, before :meth:`add` names it."""
        return self._targets[video].with_name(UNFINISHED)

    def add(self, video: Path, row: Row, *, more: Mapping[str, Any]) -> None:
        """Record a video's scores and ``more`` facts, and put its reconstruction in place."""
        if not self._continues:
            self._begin()
        made, target = self.unfinished(video), self._targets[video]
        entry = {"file": self._name(target), "source": _digest(video), "result": _digest(made)}
        self._append(json.dumps({**entry, "row": row, **more}))
        self.rows[video] = row
        try:
            made.replace(target)
        except OSError as error:
            del self.rows[video]
            raise_if_unwritable(error, target)
            raise

    def _begin(self) -> None:
        """Remove the earlier results, and then begin a new record."""
        from pvvae.run.progress import say

        (self._out / SCORES).unlink(missing_ok=True)
        targets, others = set(self._targets.values()), 0
        for target in filter(Path.is_file, targets):
            target.unlink()
        sources = {video.resolve() for video in self._targets}  # earlier results may be among them
        for path in sorted(self._out.rglob("[!.]*.mp4")):
            if path.resolve() in sources:
                continue
            entry = self._entries.get(self._name(path))
            if entry is not None and entry["result"] == _digest(path):
                path.unlink()
            else:
                others += 1
        if others:
            say(f"{self._out}: keeps {counted(others, 'video')} that this command does not make")
        self._record.truncate(0)
        self._append(json.dumps(self._maker | formats.stamp()))
        self._continues = True

    def write_scores(self, names: Mapping[Path, str]) -> bool:
        """Write the rows from the lowest PSNR to the highest, and then those of broken videos.

        Returns False if there are none, or if they would replace the scores of earlier videos.
        """
        from pvvae.report.tables.formats import csv_table

        has_earlier = any(map(Path.is_file, self._targets.values()))
        if not self.rows or (self.is_untouched and has_earlier):
            return False
        if self.is_untouched:
            self._begin()
        rows = [{"video": names[one], **self.rows[one]} for one in names if one in self.rows]
        rows.sort(key=lambda row: row.get("psnr", math.inf))
        table = [COLUMNS, *([row.get(key) for key in COLUMNS] for row in rows)]
        write_text(self._out / SCORES, csv_table(table))
        return True

    def close(self) -> None:
        """Remove what is unfinished, and let other commands write the folder."""
        with self._record, suppress(OSError):
            for folder in {target.parent for target in self._targets.values()}:
                (folder / UNFINISHED).unlink(missing_ok=True)
            if not os.fstat(self._record.fileno()).st_size:
                (self._out / RECORD).unlink()

    def _append(self, line: str) -> None:
        try:
            print(line, file=self._record, flush=True)
        except OSError as error:
            raise_if_unwritable(error, self._out / RECORD)
            raise

    def _name(self, target: Path) -> str:
        return target.relative_to(self._out).as_posix()


def _read(record: Path) -> tuple[dict[str, Any], dict[str, Row]]:
    """A record's first line, and its last entry for each file. Damaged lines count as missing."""
    lines: list[Any] = []
    for line in record.read_bytes().splitlines() if record.is_file() else ():
        with suppress(ValueError, RecursionError):
            lines.append(json.loads(line))
    maker = formats.check(lines[0], record) if lines and isinstance(lines[0], dict) else {}
    if not _has(maker, vae=str, options=dict):
        return {}, {}
    entries = [one for one in lines[1:] if _has(one, file=str, source=str, result=str, row=dict)]
    return maker, {one["file"]: one for one in entries if _has(one["row"], psnr=float)}


def _has(line: Any, **types: type) -> bool:
    return isinstance(line, dict) and all(isinstance(line.get(k), t) for k, t in types.items())


def _digest(file: Path) -> str:
    from pvvae.run.fingerprints import fingerprint

    found = fingerprint(os.path.abspath(file))
    return found.digest if found else ""
