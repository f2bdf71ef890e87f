"""Checks that keep a command from overwriting what it was not told to replace.

An existing file stays unless ``--overwrite`` is given. A command's inputs and a run's own files are
never replaced. Reports are often rebuilt from the same runs, so their folder has a note of the
command that made it, and that command may write there again.
"""

import argparse
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from pvvae.errors import ConfigError
from pvvae.files import write_text

NOTE = ".made_by"
"""The file in an output folder that records which command wrote it, and from what."""
OWN = frozenset(
    (
        *("config.yaml", "provenance.json", "metrics.jsonl", "finished.json", "progress.json"),
        *("results.json", "data.json", "latents.json", "eval_manifest.json"),
        *("labels.json", "prompts.json"),
        *("checkpoints", "samples", "clips", "measured", "train", "held_out", "wandb", "wandb_id"),
        *("data_seen.json", "quarantine.jsonl", "ranks.jsonl", "stalls", "profile", ".lock"),
        *(".alive", "inherited.json", "baseline", "generator.json", "rate.json", "first.json"),
        *("inputs.json", "samples.mp4", ".files.json", "nearest", "nearest.json", "deepspeed"),
        *("plugin_metrics.json", "mirroring.json", "origins.yaml", "tracked.json"),
        *(".scored_clips.json", ".tiles.json", "code_copy"),
    )
)
"""The files and folders that a run itself writes into its folder."""


def add_overwrite(parser: argparse.ArgumentParser) -> None:
    """Declare ``--overwrite``."""
    parser.add_argument("--overwrite", action="store_true", help="overwrite existing output")


def check_output(
    out: Path, *, sources: Sequence[Path | None] = (), overwrite: bool, whole: bool = False
) -> None:
    """Check that writing ``out`` overwrites no input, run file or, unless allowed, old output.

    Args:
        out: a file or a folder that is to be written.
        sources: what the command reads.
        overwrite: whether the user said that it may be replaced.
        whole: whether ``out`` is a folder that must be empty, not one to which files are added.

    Raises:
        ConfigError: if ``out`` is an input, belongs to a run, or already exists.
    """
    for source in sources:
        if source is not None and _same(out, source):
            raise ConfigError(
                f"{out}: would overwrite a file that this command reads; name another place"
            )
    check_not_of_a_run(out)
    there = out.is_file() or (whole and out.is_dir() and any(out.iterdir()))
    if there and not overwrite and not _has_lost_a_file(out):
        raise ConfigError(f"{out}: is there already; name another place, or give --overwrite")


def _has_lost_a_file(folder: Path) -> bool:
    """Whether a file is missing from the completed output folder of a study's command."""
    from pvvae.run.completeness import missing_file

    return missing_file(folder) is not None


def check_ending(out: Path, ending: str, *, what: str) -> None:
    """Refuse a file name with the wrong extension.

    Raises:
        ConfigError: unless ``out``, where ``what`` is to be written, ends in ``ending``.
    """
    if out.suffix.lower() != ending:
        raise ConfigError(f"{out}: {what} is written there; name a file that ends in {ending}")


def check_data_folder(out: Path, *, sources: Sequence[Path | None] = ()) -> None:
    """Refuse a place to which shards must not be written.

    Shards have no ``--overwrite``, since they may be days of work. Existing shards record their
    settings, so the same data set is completed and any other is refused.

    Args:
        out: the folder.
        sources: what the command reads.

    Raises:
        ConfigError: if ``out`` is a file, a source, or a run's own.
    """
    for source in sources:
        if source is not None and _same(out, source):
            raise ConfigError(
                f"{out}: is the folder that this command reads from; name another one to write to"
            )
    check_not_of_a_run(out)
    if out.exists() and not out.is_dir():
        raise ConfigError(f"{out}: is a file; name a folder")


def check_not_of_a_run(out: Path) -> None:
    """Refuse a run folder, or a path inside it that the run itself writes.

    Raises:
        ConfigError: naming the run.
    """
    path = out.resolve()
    for folder in (path, *path.parents):
        if not ((folder / "config.yaml").is_file() and (folder / "provenance.json").is_file()):
            continue
        inner = path.relative_to(folder).parts
        if not inner or inner[0] in OWN:
            raise ConfigError(
                f"{out}: lies in the folder of the run {folder}, where only the run "
                "itself writes; name another place"
            )


def discard_results(run: Path, *, stage: str) -> None:
    """Remove what a run of ``stage`` has computed, so that it begins anew; other files stay.

    Latents that an unfinished run reads, and a link to another project's run, are moved aside.

    Raises:
        ConfigError: for a training run, a run of another stage, or one that is running.
    """
    from pvvae.run.completeness import recorded_files
    from pvvae.run.declarations import interface_of
    from pvvae.run.folder import is_finished, is_run, read_config
    from pvvae.run.processes import lock_folder
    from pvvae.run.readers import is_borrowed, readers_of
    from pvvae.run.replaced import set_aside

    if not is_run(run):
        return
    stored = read_config(run)
    if (trains := interface_of(stored, run).trains) or stored.get("stage") != stage:
        what = "a training run" if trains else f"a run of stage {stored.get('stage')}"
        raise ConfigError(f"--overwrite: {run} is {what}, which is kept; choose another run=...")
    waiting = [
        f"{one} has yet to finish with it" for one in readers_of(run) if not is_finished(one)
    ]
    waiting += ["it is a link to another run"] * (run.is_symlink() and is_borrowed(run))
    if waiting:
        print(f"{run}: moved to {set_aside(run)}, since {waiting[0]}")
        return
    with lock_folder(run):
        # The record of the inputs goes last: until then, what is left is still refused as stale.
        last = ("inputs.json", "data_seen.json")
        own = OWN | ({path.name for path in run.iterdir()} & set(recorded_files(run)))
        for name in ("finished.json", *sorted(own - {".lock", "config.yaml", *last}), *last):
            if (run / name).is_dir() and not (run / name).is_symlink():
                shutil.rmtree(run / name)
            else:
                (run / name).unlink(missing_ok=True)


def claim_folder(
    folder: Path, made_by: str, *, names: Sequence[str], overwrite: bool, ours: bool = False
) -> None:
    """Call :func:`check_claim`, and mark the folder so that this command may write there again."""
    check_claim(folder, made_by, names=names, overwrite=overwrite, ours=ours)
    write_text(folder / NOTE, f"{made_by}\n")


def check_claim(
    folder: Path, made_by: str, *, names: Sequence[str], overwrite: bool, ours: bool = False
) -> None:
    """Refuse a folder in which this command would replace files that it did not write.

    Args:
        folder: where files will be.
        made_by: the command and its input, which an existing note must match.
        names: patterns of the files that will be written.
        overwrite: whether the user allowed such files to be replaced.
        ours: whether the folder's other contents show that this command created it.

    Raises:
        ConfigError: naming a file that something else has made.
    """
    check_not_of_a_run(folder)
    note = folder / NOTE
    if note.is_file() and _is_same_maker(note, made_by):
        return
    there = sorted(path for name in names for path in folder.glob(name))
    if there and not (overwrite or ours):
        raise ConfigError(
            f"{there[0]}: is there already, made by hand or by `{made_by.partition(' of ')[0]}` of "
            "something else; name another folder, or give --overwrite"
        )


def _is_same_maker(note: Path, made_by: str) -> bool:
    """Whether a note names this command, perhaps from before the working folder was moved."""
    noted, here = note.read_text(errors="replace").strip(), f"{Path.cwd()}/"
    moved = re.fullmatch("(/.*/)".join(map(re.escape, made_by.split(here))), noted)
    is_inside = str(note.absolute()).startswith(here)
    return noted == made_by or bool(moved and is_inside and here not in noted)


def _same(one: Path, other: Path) -> bool:
    if one.exists() and other.exists():
        return one.samefile(other)
    return one.resolve() == other.resolve()
