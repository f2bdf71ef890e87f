"""``pvvae study``: runs a study's file and writes its page."""

import argparse
import io
import shlex
import sys
import threading
from collections.abc import Iterator
from contextlib import chdir, contextmanager, redirect_stdout, suppress
from pathlib import Path
from typing import TYPE_CHECKING, TextIO

from arch.ranges import Count, Seed
from launchers.arguments import GOES_ON, add_command, add_no_check, add_overrides, number
from launchers.outputs import add_overwrite, claim_folder
from launchers.shipped_configs import config_named
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.studies.jobs import StudyGraph
    from launchers.studies.request import StudyRequest

EXAMPLE = """\
examples:
  pvvae study configs/studies/prediction.yaml videos=DIR size=mini     a rehearsal on a CPU
  pvvae study configs/studies/prediction.yaml videos=DIR size=small    the paper's claim on DIR
  pvvae study configs/studies/backbones.yaml videos=DIR size=small     CNN against Transformer
  pvvae study configs/studies/backbones.yaml videos=DIR size=small "networks=[vit, mine.yaml]"
  pvvae study configs/studies/data_size.yaml videos=DIR size=small "subsets=[8, 32, 128]"
  pvvae study configs/studies/scaling_law.yaml videos=DIR size=small   which size, how many steps
  pvvae study configs/studies/table4.yaml --dry-run          its cost and its runs
  pvvae study configs/studies/table4.yaml --at-once 2        runs it; run it again to continue
  pvvae study configs/studies/table4.yaml --slurm slurm.partition=gpu slurm.at_once=8
  pvvae study configs/studies/table4.yaml --seeds 0 1 2 3    a fourth seed, nothing repeated
  pvvae study configs/studies/table4.yaml --report           the page, from what is there
  pvvae study runs/studies/table4 --report --out paper       the same, from any working folder
  pvvae study configs/studies/data_size.yaml pipeline=runs/vit_base

The file lists stages, factors that change them, seeds, and what is measured. A row is one
combination of factors. Runs that rows have in common are run once, or taken from the folders under
`shares` and `pipelines`. A run that fails is tried again; if it still fails, its rows are marked,
and the others continue. The page is FOLDER/index.html. Beside it, study.tex has its tables, and
plots/ has its plots.

The paper's studies take videos=, images=, size=, backbone=, latent=, text=, recipe=, optimizer=,
fps=, frames=, prepare.X= and keys of stages, as its pipelines do: see `pvvae pipeline --help`. Only
size=overfit is for pipelines alone. A factor can set latent too, as in {vae: {latent: t4s8c16}}.

A row stays finished if its runs are deleted and its file in FOLDER/outcomes is kept.

If you change a config or a plugin afterwards, the outcomes that depend on it are stale. --rerun
runs these rows again (--seeds and --only limit which ones), --accept keeps them, marked.
After an edit of the code, --rerun --keep NAME also keeps the earlier version as a row of its own.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    study = add_command(
        commands,
        "study",
        help="run an ablation over several seeds and write its report",
        more=EXAMPLE,
        run=_study_from_anywhere,
        interrupted=GOES_ON,
        made="{folder}/index.html",
        then=("pvvae report {folder}",),
    )
    study.add_argument(
        "file",
        type=config_named,
        metavar="FILE",
        help="the study to run, one of configs/studies; with --report, also a study's folder",
    )
    add_overrides(study)
    study.add_argument(
        "--seeds",
        type=number(Seed),
        nargs="+",
        metavar="N",
        help="seeds to run, in place of those in the file",
    )
    study.add_argument(
        "--only",
        action="append",
        metavar="ROW",
        help="run only the rows whose name contains this text; can be repeated",
    )
    study.add_argument(
        "--at-once",
        type=number(Count),
        metavar="N",
        help="number of runs at the same time; default: what the file says",
    )
    study.add_argument(
        "--processes", type=number(Count), metavar="N", help="number of processes for each run"
    )
    study.add_argument("--slurm", action="store_true", help="submit runs as arrays of jobs")
    study.add_argument(
        "--dry-run", action="store_true", help="print the cost and the runs; start nothing"
    )
    study.add_argument(
        "--commands",
        action="store_true",
        help="a dry run that also lists every command; with --slurm, it prints a script instead",
    )
    study.add_argument(
        "--show-config",
        metavar="STAGE",
        help="print a stage's config in the first row, or in the one that --only names, with the "
        "origin of each value; start nothing",
    )
    study.add_argument(
        "--report",
        action="store_true",
        help="write the report from the existing results, without running anything",
    )
    study.add_argument(
        "--out",
        type=Path,
        metavar="FOLDER",
        help="with --report: write the page there, and nothing into the study's folder",
    )
    study.add_argument(
        "--pilot",
        action="store_true",
        help="run even if there are too few sizes or seeds to draw a conclusion",
    )
    stale = study.add_mutually_exclusive_group()
    stale.add_argument(
        "--rerun", action="store_true", help="rerun the rows whose config has changed"
    )
    stale.add_argument(
        "--accept",
        action="store_true",
        help="keep the old results of conditions whose config has changed, marked as stale",
    )
    study.add_argument(
        "--keep",
        metavar="NAME",
        help="with --rerun: keep the earlier version of each row whose code was edited, as a row "
        "with this name",
    )
    add_no_check(study)
    add_overwrite(study)


def _study_from_anywhere(arguments: argparse.Namespace) -> int:
    """Run the command. A report is made in the working folder that the study ran in."""
    if not (arguments.report and arguments.file.is_dir()):
        return _study_of_file(arguments)
    from pvvae.run.trust import only_named_code

    with only_named_code(arguments.file):  # the folder may be someone else's
        if not (arguments.file / "study.yaml").is_file():
            return _report_of_folder(arguments)
        arguments.file /= "study.yaml"
        return _study_of_file(arguments)


def _study_of_file(arguments: argparse.Namespace) -> int:
    try:
        return _study(arguments)
    except ConfigError:
        if not (arguments.report and arguments.file.is_file()):
            raise
        arguments.file = arguments.file.resolve()
        if (home := _working_folder(arguments, None)) is None or home == Path.cwd():
            raise
    return _study_in(home, arguments)


def _report_of_folder(arguments: argparse.Namespace) -> int:
    """Write a folder's report with its study's file, or else with the design that it has stored."""
    from pvvae.config.overrides import write_override
    from pvvae.study.design import DESIGN

    folder, is_changed = arguments.file.absolute(), bool(arguments.overrides or arguments.seeds)
    arguments.file, stored = _stored_command(arguments.file)
    arguments.overrides = [*stored, *arguments.overrides]
    if (home := _working_folder(arguments, folder)) is None:
        arguments.overrides.append(write_override("folder", str(folder)))  # it is a copy, or moved
        home = _working_folder(arguments, folder)
    if home is not None:
        return _study_in(home, arguments)
    if not is_changed and (folder / DESIGN).is_file():
        return _report_of_design(arguments, folder)
    has_report = (folder / "study.md").is_file() and not _is_found(arguments.file, folder)
    if has_report and not is_changed and arguments.out is None:
        return _show_stored_report(arguments, folder)
    raise ConfigError(
        f"{folder}: its file {arguments.file} cannot be read from here; name the study's file and "
        f"its variables, with folder={shlex.quote(str(folder))}"
    )


def _study_in(home: Path, arguments: argparse.Namespace) -> int:
    arguments.out = arguments.out and arguments.out.absolute()
    with chdir(home):
        arguments.file = config_named(str(arguments.file))
        status = _study(arguments)
        arguments.folder = arguments.folder.absolute()
    return status


def _report_of_design(arguments: argparse.Namespace, folder: Path) -> int:
    from pvvae.study.design import stored_design
    from pvvae.study.pages.page import answer_of, write_study_page

    study, outcomes, command = stored_design(folder)
    arguments.folder, arguments.then = _claimed(arguments, folder), ()
    page = write_study_page(study, outcomes, arguments.folder, command=command)
    print(page, *answer_of(study, outcomes), sep="\n")
    return 0


def _is_found(file: Path, folder: Path) -> bool:
    """Whether a study's file is shipped, or lies in a folder from which the study may have run."""
    homes = (*folder.parents, *folder.resolve().parents)
    return config_named(str(file)).is_file() or any((home / file).is_file() for home in homes)


def _show_stored_report(arguments: argparse.Namespace, folder: Path) -> int:
    """Print the last report of a study whose file is gone, since no new one can be written."""
    from pvvae.config.reading import read_text

    print(read_text(folder / "study.md"))
    print(
        f"pvvae: {arguments.file} is gone, so this is the stored report; to write it anew, copy "
        "that file and those that it names from the release that ran the study",
        file=sys.stderr,
    )
    arguments.folder = folder
    return 0


def _stored_command(folder: Path) -> tuple[Path, list[str]]:
    """The file and the overrides with which the report in a study's folder was written."""
    from pvvae.config.reading import expected_form, read_object
    from pvvae.study.design import DESIGN

    records = (folder / name for name in ("study.json", DESIGN))
    if (record := next(filter(Path.is_file, records), None)) is None:
        raise ConfigError(f"{folder}: has no report of a study yet; name the study's file instead")
    with expected_form(record):
        _, _, file, *words = shlex.split(read_object(record)["command"])
    return Path(file), [word for word in words if "=" in word]


def _working_folder(arguments: argparse.Namespace, folder: Path | None) -> Path | None:
    """The place, above the study's folder or file, from which its relative paths lead to runs."""
    from launchers.studies.request import read

    above = (*folder.parents, *folder.resolve().parents) if folder else arguments.file.parents
    for home in dict.fromkeys(path.resolve() for path in (Path(), *above)):
        with suppress(ConfigError, OSError), chdir(home):
            file = config_named(str(arguments.file))
            asked = read(file, arguments.overrides, seeds=arguments.seeds, only=arguments.only)
            if asked.is_begun and (folder is None or asked.folder.samefile(folder)):
                return Path(home)
    return None


def _study(arguments: argparse.Namespace) -> int:
    from launchers.studies.request import read, taken
    from pvvae.config.overrides import write_override
    from pvvae.launch import exported
    from pvvae.study.answerable import unseen_data

    overrides = list(arguments.overrides)
    if arguments.at_once is not None:
        overrides.append(write_override("at_once", arguments.at_once))
    if arguments.show_config is not None:
        return _show_config(arguments)
    arguments.dry_run |= arguments.commands
    with _showing_progress():
        asked = read(arguments.file, overrides, seeds=arguments.seeds, only=arguments.only)
    if arguments.keep is not None:
        _keep(asked, arguments)
        arguments.keep = None
        return _study(arguments)
    if arguments.out is not None and not arguments.report:
        raise ConfigError("--out: is for --report; to run the study elsewhere, give folder=...")
    if arguments.report and _ran_elsewhere(asked):
        line = f"the videos had another path when the study ran, so {asked.folder}'s stored design"
        _warn([f"{line} is reported, without any later change"], sys.stderr)
        return _report_of_design(arguments, asked.folder.absolute())
    arguments.folder = arguments.out or asked.folder
    if arguments.out is not None:
        arguments.then = ()
    warnings: list[str] = []
    is_script = arguments.slurm and arguments.commands
    if not arguments.report:
        flaw = asked.study.inconclusive.strip()
        flaws = [f"this study cannot tell: {flaw}"] if flaw else []
        if asked.problems and not arguments.dry_run:
            raise ConfigError("; ".join(asked.problems))
        warnings = [*flaws, *asked.problems, *asked.notes]
        warnings += [
            *_shortcomings(asked, pilot=arguments.pilot),
            *unseen_data(asked.study, asked.whole.cells, asked.videos),
        ]
        asked = _without_stored(asked, sys.stderr if arguments.slurm else sys.stdout)
        if is_script or not arguments.dry_run:
            _warn(warnings, sys.stderr if arguments.slurm else sys.stdout)
        if asked.study.variables and not arguments.dry_run:
            from launchers.studies.variables import reopen_preparations

            reopen_preparations(list(asked.expansion.tasks.values()))
    elif not (asked.is_begun or any(taken(asked.study, asked.whole).values())):
        raise ConfigError(
            f"{asked.folder}: no run or outcome of this study is there, so there is nothing to "
            "report; check `folder`, or run the study without --report"
        )
    if arguments.dry_run and not is_script:
        return _dry_run(asked, arguments, warnings)
    if arguments.slurm:
        fresh = asked if arguments.dry_run else _fresh(asked, arguments)
        _examine(_graph(fresh, arguments), arguments)
        if asked.is_measuring:
            line = "these jobs only time the networks' steps; repeat the command once they end"
            _warn([line], sys.stderr)
        return 0
    if not arguments.report:
        from launchers.studies.show import plan_lines, remaining

        print(*plan_lines(asked, commands=False), remaining(asked), sep="\n", flush=True)
    _claimed(arguments, asked.folder)
    if arguments.report:
        return _report(asked, out=arguments.out)
    fresh = _fresh(asked, arguments)
    graph = _graph(fresh, arguments)
    _examine(graph, arguments)
    with exported(graph.code_variables):
        status = _run(fresh, asked, arguments)
    return _study(arguments) if asked.is_measuring and status == 0 else status


def _ran_elsewhere(asked: StudyRequest) -> bool:
    """Whether the folder is a copy, in whose stored design the same variables gave other clips.

    Prepared clips are named after the videos' absolute path, so every outcome would seem stale.
    """
    from launchers.studies.variables import prepared_folders
    from pvvae.study.design import DESIGN, stored_design

    now = prepared_folders(asked.study)
    if not now or any(map(Path.exists, now)) or not (asked.folder / DESIGN).is_file():
        return False
    stored = stored_design(asked.folder)[0]
    then = prepared_folders(stored)
    is_same = stored.variables == asked.study.variables
    return is_same and then != now and not any(map(Path.exists, then))


def _keep(asked: StudyRequest, arguments: argparse.Namespace) -> None:
    """Add the earlier versions of the edited rows to the study."""
    from pvvae.study.outcomes import arm_name
    from pvvae.study.runs.gathering import earlier_outcome, stale_cells
    from pvvae.study.runs.kept_rows import keep_rows

    if not arguments.rerun or arguments.dry_run or arguments.report:
        raise ConfigError("--keep: needs --rerun, and neither --dry-run nor --report")
    stale = stale_cells(asked.study, asked.whole.cells)
    outcomes = (earlier_outcome(asked.folder, c) for c in asked.whole.cells if c.name in stale)
    for row in keep_rows(asked.study, list(filter(None, outcomes)), arguments.keep):
        print(f"keeping the earlier code of {arm_name(row.source)!r} as the row {row.label!r}")


def _claimed(arguments: argparse.Namespace, folder: Path) -> Path:
    """The folder for the page of the study in ``folder``, once it is known to be free for that."""
    from pvvae.files import can_write
    from pvvae.study.design import DESIGN
    from pvvae.study.spec.expansion import RUNS

    out: Path = arguments.out or folder
    if arguments.report and arguments.out is None and not can_write(out):
        raise ConfigError(f"{out}: cannot be written; name a folder for the page with --out")
    is_own = out.resolve() == folder.resolve()
    claim_folder(
        out,
        "pvvae study of this folder" if is_own else f"pvvae study of {folder.resolve()}",
        names=(
            "index.html",
            "study.json",
            "study.md",
            "study.tex",
            "runs.csv",
            "plots/*.svg",
            "plots/*.pdf",
        ),
        overwrite=arguments.overwrite,
        ours=is_own and ((out / RUNS).is_dir() or (out / DESIGN).is_file()),
    )
    return out


def _dry_run(asked: StudyRequest, arguments: argparse.Namespace, warnings: list[str]) -> int:
    """Print the plan, the table of jobs and the warnings, and last the cost.

    With ``--slurm``, these are the comments of a script whose one command submits the study.
    """
    from launchers.jobs.command import typed
    from launchers.studies.show import plan_lines, remaining

    with redirect_stdout(text := io.StringIO()):
        with _showing_progress():
            lines = list(plan_lines(asked, commands=arguments.commands, stages=arguments.no_check))
        print(*lines, sep="\n")
        cost = _examine(_graph(asked, arguments), arguments) or remaining(asked)
        _warn(warnings, sys.stdout)
    lines = text.getvalue().splitlines()
    if arguments.slurm:
        flags = ("rerun", "accept", "pilot", "no_check", "overwrite")
        options = [f"--{flag.replace('_', '-')}" for flag in flags if getattr(arguments, flag)]
        options += [f"--only={part}" for part in arguments.only or ()]
        lines.append("This command submits the jobs. --commands prints its calls of sbatch.")
        submit = typed(asked.asking(arguments.seeds or (), *options, "--slurm"))
        lines, cost = [*(f"# {line}" for line in lines), submit], f"# {cost}"
    print(*lines, cost, sep="\n")
    again = asked.again.replace("{", "{{").replace("}", "}}")  # it is used as a template
    arguments.made, arguments.then = "" if arguments.slurm else "nothing was run", (again,)
    return 0


@contextmanager
def _showing_progress() -> Iterator[None]:
    """At a terminal, count the seconds while a study is planned for the first time."""
    ended = threading.Event()

    def count() -> None:
        seconds = 0
        while not ended.wait(1.0):
            seconds += 1
            sys.stderr.write(f"\rPlanning the study, which is faster next time: {seconds} s\r")
        sys.stderr.write("\x1b[K" * bool(seconds))

    thread = threading.Thread(target=count, daemon=True)
    if sys.stderr.isatty():
        thread.start()
    try:
        yield
    finally:
        ended.set()
        if thread.is_alive():
            thread.join()


def _show_config(arguments: argparse.Namespace) -> int:
    """Print one run's config as YAML. Only that goes to stdout, so it can be saved as a file."""
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported
        from launchers.studies.request import read
        from launchers.studies.show import explained_config

        asked = read(
            arguments.file, arguments.overrides, seeds=arguments.seeds, only=arguments.only
        )
        text = explained_config(asked, arguments.show_config)
    _warn([*asked.problems, *asked.notes], sys.stderr)
    print(text, end="")
    arguments.made = ""
    return 0


def _warn(lines: list[str], file: TextIO) -> None:
    for line in lines:
        print(f"warning: {line}", file=file)


def _without_stored(asked: StudyRequest, file: TextIO) -> StudyRequest:
    """Drop from the request the cells that have a stored outcome but whose runs are missing."""
    from dataclasses import replace

    from launchers.closing import counted
    from pvvae.study.outcomes import OUTCOMES
    from pvvae.study.runs.gathering import stored_cells

    stored = stored_cells(asked.study, asked.whole.cells)
    cells = tuple(cell for cell in asked.expansion.cells if cell.name not in stored)
    if count := len(asked.expansion.cells) - len(cells):
        print(
            f"keeping {counted(count, 'outcome')} whose runs are not here; to train such a row "
            f"again, delete its file in {asked.folder / OUTCOMES}",
            file=file,
        )
    return replace(asked, expansion=replace(asked.expansion, cells=cells))


def _graph(asked: StudyRequest, arguments: argparse.Namespace) -> StudyGraph:
    from launchers.studies.jobs import StudyGraph

    alone = 1 if asked.study.at_once > 1 and not arguments.dry_run else None
    processes = None if arguments.slurm else arguments.processes or alone
    return StudyGraph.of(asked, on_slurm=arguments.slurm, processes=processes)


def _examine(graph: StudyGraph, arguments: argparse.Namespace) -> str:
    """Check the study's jobs; then submit them or get them ready, unless this is a dry run.

    Returns a line on their GPU-hours, if they would get GPUs from Slurm.
    """
    from launchers.pipelines.costs import cluster_estimate, place_of
    from launchers.pipelines.launch import examine, launch_on_slurm

    is_script = arguments.slurm and arguments.commands
    if arguments.slurm:
        jobs = launch_on_slurm(graph, arguments, as_script=is_script, waiting=_showing_progress)
    else:
        jobs = examine(graph, arguments, waiting=_showing_progress)
    if not (arguments.dry_run or arguments.slurm):
        graph.get_ready()
    place = place_of(graph, slurm=arguments.slurm, dry_run=True)
    if not (arguments.dry_run and place.slurm and any(one.gpus for one in jobs)):
        return ""
    cost = cluster_estimate(jobs, place)
    if is_script:
        print(f"# {cost}")
    return cost


def _shortcomings(asked: StudyRequest, *, pilot: bool) -> list[str]:
    """List the reasons why the study's design cannot answer its questions.

    Raises:
        ConfigError: if there is one or a flaw, unless the study is a pilot or has already begun.
    """
    from pvvae.study.answerable import shortcomings, unseen_data

    # --seeds may run a part of the file's seeds now, and the others later.
    found = shortcomings(asked.study, {*asked.study.seeds, *asked.reported.seeds})
    found += unseen_data(asked.study, asked.whole.cells, asked.videos, fatal=True)
    if (reasons := [*found, *asked.flaws]) and not (pilot or asked.is_begun):
        reason = reasons[0].removesuffix(".")
        raise ConfigError(f"{asked.path}: {reason}, or run it anyway with --pilot")
    return found


def _fresh(asked: StudyRequest, arguments: argparse.Namespace) -> StudyRequest:
    """The study without the stale cells that ``--accept`` keeps.

    Raises:
        ConfigError: if there are stale cells, and neither --rerun nor --accept is given.
    """
    from dataclasses import replace

    from pvvae.study.runs.gathering import stale_cells

    stale = stale_cells(asked.study, asked.whole.cells)
    if not stale or arguments.rerun:
        return asked
    if not arguments.accept:
        name, why = next(iter(stale.items()))
        more = f" and {len(stale) - 1} more" if len(stale) > 1 else ""
        raise ConfigError(
            f"{arguments.file}: the study has changed since row {name!r}{more} was run: {why}; "
            "--rerun runs such rows again if they are asked for, --accept leaves them, marked as "
            "stale"
        )
    cells = tuple(cell for cell in asked.expansion.cells if cell.name not in stale)
    return replace(asked, expansion=replace(asked.expansion, cells=cells))


def _run(fresh: StudyRequest, asked: StudyRequest, arguments: argparse.Namespace) -> int:
    from launchers.jobs.local import check_machines
    from launchers.studies.local import run_study

    processes = check_machines(processes=arguments.processes, hostfile=None)
    if asked.study.at_once > 1 and arguments.processes is None:
        processes = 1
    status = run_study(fresh, at_once=asked.study.at_once, processes=processes)
    if status in (0, 1) and not asked.is_measuring:
        _report(asked, mark=True)
    return status


def _report(asked: StudyRequest, *, mark: bool = False, out: Path | None = None) -> int:
    """Write the outcomes of runs that have ended, and the page.

    Stale outcomes are marked as such on the page, and with ``mark`` also on disk. With ``out``,
    only the page is written, to that folder.
    """
    from launchers.studies.show import TrainingFlops
    from pvvae.addresses import is_remote
    from pvvae.study.cells import cells_of, standing
    from pvvae.study.design import store_design
    from pvvae.study.outcomes import Outcome, arm_name, file_name, read_outcomes, write_outcome
    from pvvae.study.pages.page import answer_of, write_study_page
    from pvvae.study.runs.gathering import found_now
    from pvvae.study.scaling.stored_forecasts import store_forecasts
    from pvvae.study.spec.law_study import LawStudy
    from pvvae.toy.shapes import BALLS

    def key(outcome: Outcome) -> tuple[str, str]:
        return file_name(outcome.arm, outcome.seed), arm_name(outcome.arm)

    arithmetic = TrainingFlops(out or asked.folder, count_optimizer=asked.study.count_optimizer)
    found = {key(one): one for one in read_outcomes(asked.folder)}
    # The configs follow from the videos, so without them nothing can be called stale.
    videos = str(asked.study.variables.get("videos") or "")
    is_local_path = videos not in ("", BALLS) and not is_remote(videos)
    is_elsewhere = is_local_path and not mark and not Path(videos).exists()
    if is_elsewhere:
        print(f"{videos} is not here, so the outcomes are not checked against the study's file")
    for cell in () if is_elsewhere else asked.whole.cells:
        outcome = found_now(asked.study, cell, asked.journal, flops=arithmetic.of)
        if outcome is None:
            continue
        found[key(outcome)] = outcome
        if out is None and (mark or not outcome.stale):
            write_outcome(asked.folder, outcome)
    outcomes = [found[name] for name in sorted(found)]
    if not mark:  # counted by outcomes, which are kept when their runs are deleted
        print(f"{asked.study.title}: {standing(cells_of(asked.reported, outcomes))}")
    if isinstance(study := asked.reported, LawStudy) and out is None:
        from launchers.studies.laws import write_forecasts

        write_forecasts(study, asked.whole.cells, outcomes)
    for path in store_forecasts(asked.reported, outcomes) if out is None else ():
        print(f"{path}: commit this forecast, then add its size to the study to test it")
    if out is None:
        asked.versions.keep()
        store_design(asked.reported, outcomes, command=asked.again)
    page = write_study_page(asked.reported, outcomes, out or asked.folder, command=asked.again)
    print(page, *answer_of(asked.reported, outcomes), sep="\n")
    return 0
