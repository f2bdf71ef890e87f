"""Starting a job graph: checking it, printing its table of jobs, and submitting it."""

import argparse
import copy
import sys
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext, redirect_stdout
from dataclasses import replace
from typing import TextIO

from launchers.jobs.graph import Graph
from launchers.pipelines.costs import JobCost, job_costs, job_table, place_of
from launchers.pipelines.problems import Problem, problems_of
from launchers.slurm.batches import Batch, check, plan, script, submit
from launchers.slurm.queue import need_sbatch
from launchers.slurm.resources import Options
from launchers.slurm.site import Site, read_site
from launchers.slurm.site_check import check_driver, check_requests
from launchers.slurm.site_fit import fitted
from pvvae.errors import ConfigError
from pvvae.files import default_cache

Waiting = Callable[[], AbstractContextManager[None]]


def examine(
    graph: Graph,
    arguments: argparse.Namespace,
    *,
    file: TextIO | None = None,
    waiting: Waiting = nullcontext,
) -> list[JobCost]:
    """Print the table of jobs and all problems, unless ``--no-check`` is given.

    The costs are estimated within the context ``waiting``, which may show progress.

    Raises:
        ConfigError: if a job would fail, unless this is a dry run.
    """
    dry_run = arguments.dry_run
    if arguments.no_check:
        if graph.problems and not dry_run:  # without the data, its commands are a guess
            raise ConfigError("; ".join(graph.problems))
        return []
    with redirect_stdout(sys.stderr):  # checks may print
        refusal = graph.refusal()
        place = place_of(graph, slurm=arguments.slurm, dry_run=dry_run)
        with waiting():
            jobs = job_costs(graph, place)
        problems = problems_of(graph, jobs, place, fetch=not (dry_run or refusal))
    certain = [] if dry_run else [one.text for one in problems if one.is_certain]
    if len(certain) == 1:
        raise ConfigError(certain[0])
    if not certain:
        print(*job_table(jobs, place), sep="\n", file=file, flush=True)
    for problem in [*problems, *([Problem(refusal)] if refusal and dry_run else [])]:
        print(f"{'problem' if problem.is_certain else 'warning'}: {problem.text}", file=sys.stderr)
    if certain:
        raise ConfigError(f"nothing was started, because of the {len(certain)} problems above")
    return jobs


def launch_on_slurm(
    graph: Graph,
    arguments: argparse.Namespace,
    *,
    as_script: bool = True,
    waiting: Waiting = nullcontext,
) -> list[JobCost]:
    """Check a graph and submit it. With ``as_script``, a dry run prints an equivalent script."""
    if not arguments.dry_run and not graph.problems:
        need_sbatch()
    check(graph)
    site = read_site()
    given = graph.slurm
    graph, notes = _within_limits(graph, site)
    if site is not None and not (arguments.no_check or graph.problems or graph.refusal()):
        _ask_slurm(graph, site, given=given, dry_run=arguments.dry_run)
    for note in notes:
        print(f"pvvae: {note}", file=sys.stderr)
    is_script = arguments.dry_run and as_script
    jobs = examine(graph, arguments, file=sys.stderr if is_script else None, waiting=waiting)
    costs = {one.job.name: one.cost for one in jobs if one.gpus}
    if is_script:  # a dry run writes nothing among the runs
        vars(graph)["code_place"] = graph.code.place_in(default_cache())
        graph.keep_code()
    batches = plan(graph, costs=costs, site=site)
    if is_script:
        print("\n".join(script(batches, graph)), flush=True)
        arguments.made = ""  # a script, and nothing else
    elif not arguments.dry_run:
        graph.get_ready()
        submit(batches, graph, site=site)
        arguments.made, arguments.then = "the jobs are submitted", ("pvvae status {folder}",)
    return jobs


def _within_limits(graph: Graph, site: Site | None) -> tuple[Graph, list[str]]:
    """The graph with options that the site allows, and lines that say what was changed."""
    options, notes = fitted(graph.slurm, site)
    return (graph if options == graph.slurm else replace(graph, slurm=options)), notes


def _ask_slurm(graph: Graph, site: Site, *, given: Options, dry_run: bool) -> None:
    """Refuse what could never run on the site. A dry run only names the problem.

    This comes before the other checks, which may download weights for an hour.
    """
    if any(job.problem for job in graph.jobs):
        return  # the other checks name them all

    def plan_with(options: Options) -> list[Batch]:
        other = copy.copy(graph)  # unlike replace, this keeps the jobs, which are slow to load
        vars(other)["slurm"] = fitted(options, site)[0]
        return plan(other, site=site)

    batches = plan_with(given)
    try:
        check_requests(batches, site, given=given, plan=plan_with)
    except ConfigError as error:
        if not dry_run:
            raise
        print(f"problem: {error}", file=sys.stderr)
    if not dry_run:
        check_driver(batches)
