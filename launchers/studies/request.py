"""A study's file, read and expanded: every config decoded by its stage, nothing run yet."""

import itertools
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Any

from launchers.jobs.command import Command, ConsoleCommand, StageCommand, typed
from launchers.pipelines.annotations import skipping_unreadable, take_skip_unreadable
from launchers.recipe import Recipe
from launchers.studies.axes import with_reached_sizes
from launchers.studies.code import StudyCode
from launchers.studies.description import note_of
from launchers.studies.equal_costs import EqualCosts, with_timing_stages
from launchers.studies.networks import equal_of, mistake_in_network_file
from launchers.studies.origins import StatedSets
from launchers.studies.resolver import (
    ADAMW,
    BUDGETS,
    CellSets,
    Resolver,
    as_in_study,
    command_words,
    config_path,
    optimizer_names,
)
from launchers.studies.subsets import videos_for_training
from launchers.studies.variables import has_variables, is_own, preparations_of, read_with_variables
from pvvae import config as codec
from pvvae import formats
from pvvae.config.layers import Change, completed
from pvvae.config.overrides import dotted
from pvvae.data.latents.clip_timing import comparable_sets
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.metrics.score_catalog import PLUGIN_PREFIX
from pvvae.plan.measured import is_option
from pvvae.run.completeness import lost_weights
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import interface_of, read_provenance
from pvvae.run.folder import is_begun, is_finished, read_config
from pvvae.run.outdated import changes_under
from pvvae.run.resume import (
    FROM_START,
    averaging_from_start,
    bound,
    has_clean_average,
    has_fixed_decay,
)
from pvvae.run.scored import SCORE_ON
from pvvae.stored import begun
from pvvae.stored.runs import MIGRATED, has_former_defaults
from pvvae.stored.steps import former_defaults
from pvvae.study.design import stamped_files
from pvvae.study.outcomes import Arm, arm_name, is_reference, read_outcomes
from pvvae.study.runs.journal import Journal
from pvvae.study.runs.kept_rows import CODE, KeptRows
from pvvae.study.runs.network_facts import (
    uncounted_networks,
    unequal_compression,
    unequal_given_frames,
    unequal_parameters,
)
from pvvae.study.runs.rate_choice import stored_choice
from pvvae.study.spec.entries import CONFIG, referred
from pvvae.study.spec.expansion import (
    RUNS,
    Expansion,
    SetsOf,
    Task,
    Trial,
    expand,
    without_assumed,
)
from pvvae.study.spec.law_study import LawStudy
from pvvae.study.spec.removal import without_nulls, without_removed
from pvvae.study.spec.sections import Conditions, merge_study
from pvvae.study.spec.study import Study, decode_study
from pvvae.study.spec.variations import RATE, SWEEP, scaled_rate, with_sweep_stages


class PipelineRuns:
    """The finished runs directly in pipelines' folders, which a study reuses if they match."""

    def __init__(self, folders: Iterable[str]) -> None:
        self._runs: dict[Path, Mapping[str, Any]] = {}
        for path in sorted(p for folder in folders for p in Path(folder).glob("*/config.yaml")):
            with suppress(ConfigError):  # a run that cannot be decoded matches nothing
                if is_finished(run := path.parent) and MIGRATED not in read_provenance(run):
                    self._runs[run] = as_in_study(read_config(run, as_written=True), path)

    def find(self, plain: Mapping[str, Any]) -> Path | None:
        """A complete, up-to-date run with this config, seed and inputs, if there is one."""
        for folder, stored in self._runs.items():
            if (
                _is_equal(plain, stored)
                and (stored.get("controls") or not plain.get("controls"))
                and not lost_weights(folder)
                and not changes_under(folder, scored=True)
            ):
                return folder
        return None


def _is_equal(plain: Mapping[str, Any], stored: Mapping[str, Any]) -> bool:
    if "denoiser" in plain and "denoiser" in stored:  # a study leaves some keys to the latents
        left = {"latent_channels", "groups", "num_classes"} - plain["denoiser"].keys()
        denoiser = {key: value for key, value in stored["denoiser"].items() if key not in left}
        stored = {**stored, "denoiser": denoiser}
    found = codec.differences(bound(stored), bound(plain))
    return all(stored.get("tuning") and is_option(line.partition(": ")[0]) for line in found)


COMMANDS_WITH_RESULTS = ("pvvae probe ",)
"""Prefixes of the commands that write results.json."""
UNCHOSEN = "BEST_OF_SWEEP"
"""What a dry run shows for a learning rate that is yet to be chosen."""


@dataclass(frozen=True, kw_only=True)
class StudyRequest:
    """A study with the overrides, seeds and cells that its command line asks for."""

    path: Path
    overrides: tuple[str, ...]
    study: Study
    seeds: tuple[int, ...]
    expansion: Expansion
    """The cells to run."""
    whole: Expansion
    """All cells on the page: every arm, with the requested seeds and all that were run before.
    Staleness is judged on these, whichever cells are requested."""
    journal: Journal
    notes: tuple[str, ...] = ()
    """What the user should know about how the variables and budgets were applied."""
    flaws: tuple[str, ...] = ()
    """Those of the notes that make its comparison unfair, for which a new study is refused."""
    problems: tuple[str, ...] = ()
    """What is wrong with the videos; the study can be planned and reported, but not run."""
    gpu: str | None = None
    """The GPU that its size is made for, as ``pvvae plan`` names it, or ``cpu``, if known."""
    counts: Mapping[str, float] = field(default_factory=dict)
    """The FLOP counts used to convert the study's compute budgets into training steps."""
    preparations: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """By stage, the commands that prepare ``videos=`` and ``images=`` from where they are now."""
    videos: int | None = None
    """The likely number of training videos, in a study of scaling over them."""
    rules: tuple[str, ...] = ()
    """The overrides by which its files are read as an earlier release read them."""
    from_start: Collection[str] = ()
    """The stages whose moving averages begin as the initial weights, as their first runs' did."""
    versions: StudyCode = field(compare=False, repr=False)
    kept: KeptRows = field(compare=False, repr=False)
    stated: StatedSets | None = field(default=None, compare=False, repr=False)
    flops: Callable[[Arm, str], float] | None = field(default=None, compare=False, repr=False)
    """A function that counts the training FLOPs of a row's stage."""

    @property
    def is_measuring(self) -> bool:
        """Whether it only times the networks' steps, since their budgets are not known yet."""
        return bool(self.expansion.others)

    @cached_property
    def _arms(self) -> dict[str, Arm]:
        """The first cell that each run serves, by the run's address."""
        cells = reversed(self.whole.cells)
        return {task.address: cell.arm for cell in cells for task in cell.runs.values()}

    def _resolver(self) -> Resolver:
        with begun.under_rules(self.rules):
            return Resolver(self.study)

    def _changes(self, task: Task, sets: Mapping[str, Any]) -> list[Change]:
        """The places that a run's overrides come from."""
        changes = []
        if self.stated and task.address in self._arms and task.stage in self.stated.study.stages:
            changes = self.stated.changes(self.kept.source_of(self._arms[task.address]), task.stage)
        named = {key: sets[key] for key in ("run", "seed") if key in sets}
        changes.append(Change("design", "the study's folder and seeds", named))
        return completed(changes, sets, "derived", "the study's budget, sweep or law")

    def keep_counts(self) -> None:
        """Store ``counts`` and ``versions``, so that steps and hashes stay once runs begin."""
        self.versions.keep()
        if self.counts:
            write_json(self.folder / BUDGETS, {**self.counts, **formats.stamp()}, shared=True)

    @property
    def folder(self) -> Path:
        """Folder of outcomes, page and runs."""
        return Path(self.study.folder)

    @property
    def is_begun(self) -> bool:
        """Whether the study's own folder has a run or an outcome."""
        return (self.folder / RUNS).is_dir() or bool(read_outcomes(self.folder))

    @property
    def reported(self) -> Study:
        """The study with the seeds of its page: those asked for, and those that were ever run."""
        return replace(self.study, seeds=tuple(sorted(_with_earlier(self.study, self.seeds))))

    @property
    def again(self) -> str:
        """The command that makes the whole page again."""
        seeds = self.reported.seeds
        return typed(self.asking(() if set(seeds) == set(self.study.seeds) else seeds))

    def asking(self, seeds: Sequence[int], *options: str) -> ConsoleCommand:
        """The ``pvvae study`` command for this request. Without ``seeds``, it uses the file's."""
        chosen = ["--seeds", *map(str, seeds)] if seeds else []
        words = ("study", str(self.path), *self.overrides, *chosen, *options)
        return ConsoleCommand(words=words)

    def check_unchanged(self, task: Task) -> None:
        """Refuse a run whose YAML has changed since its address (its config hash) was computed.

        Raises:
            ConfigError: naming the first key that has changed since the study was read.
        """
        if self.study.stages[task.stage].command is not None:
            return
        tasks = self.expansion.tasks
        folders = {stage: str(tasks[address].folder) for stage, address in task.needs.items()}
        now = without_assumed(self._resolver().resolve(task.stage, task.sets))
        then = referred(task.plain, folders)
        if self.study.plugins:  # the command states them, so the YAML cannot change them
            del then["plugins"]
        lines = codec.differences(then, {key: now[key] for key in now if key in then})
        if lines:
            raise ConfigError(
                f"{task.name}: its config was changed while the study ran: {lines[0]}; give the "
                "same command again"
            )

    def command(self, task: Task) -> Command:
        """The command that makes a task's run."""
        entry = self.study.stages[task.stage]
        if entry.command is not None:
            words = command_words(entry, task.sets, run=str(task.folder), seed=task.seed)
            command = ConsoleCommand(words=self.preparations.get(task.stage, words))
            _, skips = take_skip_unreadable(self.overrides)
            return skipping_unreadable(command) if skips else command
        seed = {} if task.seed is None else {"seed": task.seed}
        sets = {key: value for key, value in task.sets.items() if key not in (CONFIG, CODE)}
        if task.sweep is not None:
            choice = stored_choice(task.sweep)
            sets.pop(RATE, None)  # it must come after a whole section `optimizer`
            sets[RATE] = UNCHOSEN if choice is None else scaled_rate(choice.rate, task.rate_times)
        if self.study.plugins or CODE in task.sets:
            sets["plugins"] = list(task.plain["plugins"])
        if self.rules:
            former = self._resolver().former_blocks(entry, task.sets)
            if "optimizer.name" in dotted(sets):  # the job would choose its rate by today's rules
                former[RATE] = task.plain["optimizer"]["lr"]
            sets |= {key: value for key, value in former.items() if key not in sets}
        former = former_defaults(task.plain.get("stage"))
        kept = {key: value for key, value in former.items() if task.plain.get(key, ...) == value}
        kept |= {SCORE_ON: task.plain[SCORE_ON]} if self.study.score_on else {}
        sets = kept | self.comparable(task) | sets
        sets = {"run": str(task.folder), **sets, **seed, **self.tuning(task), **self.tracking(task)}
        return StageCommand(
            config=config_path(entry, task.sets), sets=sets, changes=self._changes(task, sets)
        )

    def comparable(self, task: Task) -> dict[str, Any]:
        """Overrides that make a run read and average as the runs of an earlier release did."""
        peers = (c.runs[task.stage].folder for c in self.whole.cells if task.stage in c.runs)
        sets: dict[str, Any] = {}
        sets |= comparable_sets(str(task.plain.get("stage")), task.folder, among=peers)
        if task.stage in self.from_start:
            branch = {"branch": task.sets.get("branch")}
            sets |= averaging_from_start({**task.plain, **branch}, task.folder)
        return {key: value for key, value in sets.items() if key not in task.sets}

    def tracking(self, task: Task) -> dict[str, Any]:
        """The overrides that group a study's tracked runs, and name each after its rows."""
        own = task.plain.get("tracking") or {}
        if own.get("wandb", "disabled") == "disabled" and not own.get("trackio"):
            return {}
        cells = (c for c in self.whole.cells if task.address in {t.address for t in c.tasks})
        arms = [cell.arm for cell in cells]
        # A run that several rows share is named by what they have in common.
        first = arms[0] if arms else {}
        labels = [v for f, v in first.items() if all(arm.get(f) == v for arm in arms)]
        seed = [] if task.seed is None else [f"seed {task.seed}"]
        swept = task.stage.endswith(SWEEP)
        last = [f"rate {task.plain['optimizer']['lr']:g}"] if swept else seed
        names = {
            "group": self.study.folder.removeprefix("runs/studies/"),
            "name": ", ".join([*labels, task.stage, *last]),
        }
        return {f"tracking.{key}": name for key, name in names.items() if not own.get(key)}

    def tuning(self, task: Task) -> dict[str, Any]:
        """The overrides that ``tune`` adds to a run; all runs of a stage keep the same keys."""
        if not self.study.tune or "command" in task.plain:
            return {}
        from launchers.tuning.choice import tuning_sets

        kind = task.plain["stage"]
        alike = [one for one in self.whole.tasks.values() if one.plain.get("stage") == kind]
        steps = sum(
            one.plain.get("steps", 0)
            for one in alike
            if all(one.plain.get(key) == task.plain.get(key) for key in ("backbone", "denoiser"))
        )
        return tuning_sets(kind, (one.sets for one in alike), folder=self.folder, steps=steps)


type _Reader = Callable[..., StudyRequest]
""":func:`_read` for one file, and by default for the seeds and rows that were asked for."""


def read(
    path: Path,
    overrides: Sequence[str],
    *,
    seeds: Sequence[int] | None,
    only: str | Sequence[str] | None,
) -> StudyRequest:
    """Read a study's file and expand it into cells and runs, without running or writing anything.

    Args:
        path: the study's YAML.
        overrides: ``key.path=value`` words for it.
        seeds: the seeds to run; None takes those of the file.
        only: part of the wanted cells' names, or several such parts; None is all.

    Raises:
        ConfigError: for anything wrong with the file or with the configs that it names.
    """
    reader = partial(_read, path, seeds=seeds, only=only)

    def begun_without_footage() -> StudyRequest | None:
        with suppress(ConfigError):
            words = [*overrides, begun.WITHOUT_FOOTAGE]
            then = _as_begun(reader, words)
            if begun.is_before_footage(stamped_files(then.folder)):
                note = begun.note(then.folder, overrides, words)
                return replace(then, overrides=tuple(overrides), notes=(note, *then.notes))
        return None

    try:
        asked = _as_begun(reader, overrides)
    except ConfigError:  # the user's keys may name stages or rows that only the former design has
        if (former := begun_without_footage()) is None:
            raise
        return former
    former = begun_without_footage() if asked.stated and asked.stated.merged.has_footage else None
    return former if former and former.whole.tasks.keys() != asked.whole.tasks.keys() else asked


def _as_begun(read: _Reader, overrides: Sequence[str]) -> StudyRequest:
    asked = _with_or_without_added(read, overrides)
    candidates = begun.former_rules(stamped_files(asked.folder))
    if not candidates:
        return asked
    runs = _begun_runs(asked.folder)
    # All jobs of a study must choose alike, whichever seeds they are asked for.
    their_seeds = sorted({seed for seed in runs.values() if isinstance(seed, int)})

    @cache
    def resolve(*words: str) -> StudyRequest:
        return _with_or_without_added(partial(read, seeds=their_seeds or None, only=None), words)

    def words_of(rules: begun.Rules) -> list[str]:
        words = begun.study_words(overrides, rules, has_variables=not all(map(is_own, overrides)))
        stated = resolve(*words).stated
        return [*words, *begun.former_values(stated.overrulings() if stated else (), rules)]

    def kept(words: Sequence[str]) -> int:
        return len({task.folder.name for task in resolve(*words).whole.tasks.values()} & {*runs})

    words = begun.as_begun(overrides, candidates, words_of, kept)
    then = _with_or_without_added(read, words)
    if (then.whole.tasks.keys(), then.seeds) == (asked.whole.tasks.keys(), asked.seeds):
        return asked
    note = begun.note(asked.folder, overrides, words)
    return replace(then, overrides=asked.overrides, notes=(*then.notes, note))


def _began_with_former_defaults(folder: Path) -> bool:
    """Whether a study's outcomes, or before it has any its runs, are from before 0.10.0."""
    if outcomes := read_outcomes(folder):
        return any(outcome.former_defaults for outcome in outcomes)
    return any(map(has_former_defaults, (folder / RUNS).glob("[!.]*/[!.]*")))


def _begun_runs(folder: Path) -> dict[str, Any]:
    """The seed of each run that has begun or has an outcome, by the name of its folder."""
    seeds: dict[str, Any] = {}
    for run in (folder / RUNS).glob("[!.]*/[!.]*"):
        with suppress(ConfigError):  # a damaged run is made again
            seeds[run.name] = read_config(run).get("seed")
    outcomes = read_outcomes(folder)
    return seeds | {Path(run).name: one.seed for one in outcomes for run in one.runs.values()}


def _with_or_without_added(read: _Reader, overrides: Sequence[str]) -> StudyRequest:
    rules = tuple(word for word in overrides if word in begun.RULES)

    def resolve(*more: str) -> StudyRequest:
        with begun.under_rules(overrides) as words:
            found = read([*words, *more])
        return replace(found, overrides=(*overrides, *more), rules=rules)

    asked = resolve()
    if not (asked.study.added and _has_other_runs(asked)):
        return asked
    with suppress(ConfigError):  # a claim may need an added measure
        before = resolve("added=null")
        if _has_own_runs(before, asked) and not _has_own_runs(asked, before):
            note = (
                f"{asked.folder}: began without the measurements under `added`, and keeps its "
                "runs; set folder= to a new one to get them"
            )
            return replace(before, notes=(*before.notes, note))
    return asked


def _has_other_runs(asked: StudyRequest) -> bool:
    """Whether the study's folder has a run, or the outcome of one, that is not in this design."""
    used = {Path(run).name for one in read_outcomes(asked.folder) for run in one.runs.values()}
    there = {path.name for path in (asked.folder / RUNS).glob("[!.]*/[!.]*")}
    return bool((used | there) - {task.folder.name for task in asked.whole.tasks.values()})


def _has_own_runs(design: StudyRequest, other: StudyRequest) -> bool:
    """Whether any run that is in ``design`` but not in ``other`` has started or has an outcome."""
    used = {Path(run).name for one in read_outcomes(design.folder) for run in one.runs.values()}
    own = (task for key, task in design.whole.tasks.items() if key not in other.whole.tasks)
    return any(task.folder.name in used or task.folder.exists() for task in own)


def _read(
    path: Path,
    overrides: Sequence[str],
    *,
    seeds: Sequence[int] | None,
    only: str | Sequence[str] | None,
) -> StudyRequest:
    recipe, preparations, partly = None, {}, []
    words, _ = take_skip_unreadable(overrides)
    if has_variables(codec.read_yaml(path), words):
        study, stated, recipe = read_with_variables(path, words)
        preparations = preparations_of(recipe)
    else:
        merged = merge_study(path, words, Conditions())
        adapt = partial(without_removed, merged=merged)
        study = decode_study(without_nulls(merged, path), path, adapt=adapt)
        study = (stated := StatedSets.without_variables(study, merged)).study
        _refuse_latent_factors(path, study)
    if study.former_defaults is None and _began_with_former_defaults(Path(study.folder)):
        study = replace(study, former_defaults=True)
    chosen = tuple(dict.fromkeys(study.seeds if seeds is None else seeds))
    problems = list(recipe.problems) if recipe else []
    try:
        if study.laws:
            from launchers.studies.laws import too_few_videos, with_laws

            study = with_laws(study)
            problems += too_few_videos(study, recipe) if recipe else []
        else:
            partly = list(stated.notes())
        study = with_sweep_stages(study)
        equal = equal_of(study)
        study = with_timing_stages(study) if equal == "time" else study
        resolver = Resolver(study)
        own_sets: SetsOf = stated if recipe and not stated.study.laws else stated.of(study)
        kept = KeptRows(study)
        study, own_sets = kept.added_to(study), kept.sets_of(own_sets, study)
        sets_of = CellSets(study, resolver, own_sets)
        flaws, left_out = list[str](), list[str]()
        if equal is not None:
            sets_of = EqualCosts(study, resolver, own_sets, equal=equal)
            if reached := sets_of.reached():
                study, left_out = with_reached_sizes(study, reached, flaws)
        whole = expand(
            study,
            _with_earlier(study, chosen),
            resolver.resolve,
            sets_of=sets_of,
            find_run=PipelineRuns(study.pipelines).find,
            code_of=resolver.code,
            modules_of=resolver.modules,
        )
        _check_readings(study, whole)
        _check_plugin_measures(study, whole)
    except ConfigError as error:
        raise ConfigError(mistake_in_network_file(study, error) or f"{path}: {error}") from None
    flaws += _uncounted_optimizer(study, whole, counted=sets_of.count_optimizer)
    flaws += unequal_compression(study, whole.cells)
    flaws += unequal_parameters(study, whole.cells) if equal == "parameters" else []
    flaws += unequal_given_frames(study, whole.cells)
    flaws += recipe.flaws if recipe else []
    caveats = [*flaws, *left_out, *uncounted_networks(study, whole.cells)]
    note = " ".join([*caveats, note_of(study, stated, whole.cells)]).strip()
    study = replace(study, count_optimizer=sets_of.count_optimizer, note=note)
    cells = _chosen([c for c in whole.cells if c.seed in chosen], only)
    if isinstance(study, LawStudy):
        from launchers.studies.laws import cells_to_run, missing_forecasts

        cells = cells_to_run(study, cells)
        problems += missing_forecasts(study, cells)
    averages = _averages(study, whole)
    problems += [
        f"stage {stage}: only some of its runs leave the initial weights out of their moving "
        "average, so they cannot be compared; add shares=[] pipelines=[] to reuse no others"
        for stage, clean in averages.items()
        if len(clean) > 1
    ]
    measuring = tuple(sets_of.measuring.values()) if isinstance(sets_of, EqualCosts) else ()
    return StudyRequest(
        path=path,
        overrides=tuple(overrides),
        study=study,
        seeds=chosen,
        expansion=Expansion(cells=(), others=measuring) if measuring else Expansion(cells=cells),
        whole=whole,
        journal=Journal(Path(study.folder), shared=taken(study, whole)),
        notes=(*(recipe.notes if recipe else ()), *partly, *caveats),
        flaws=tuple(flaws),
        problems=tuple(problems),
        gpu=recipe.gpu if recipe else None,
        counts=dict(sets_of.counts),
        flops=sets_of.flops,
        preparations=preparations,
        versions=resolver.versions,
        kept=kept,
        from_start=[stage for stage, clean in averages.items() if False in clean],
        stated=stated,
        videos=_scaled_videos(study, recipe),
    )


def _averages(study: Study, whole: Expansion) -> dict[str, set[bool]]:
    """By stage, whether the averages that it has begun with are free of the initial weights."""
    tasks = [t for t in whole.tasks.values() if has_fixed_decay(t.plain)]
    tasks = [task for task in tasks if not value_at(task.plain, FROM_START)]
    rules = begun.rules_of(*stamped_files(Path(study.folder)) if tasks else ())
    found = {task.stage: set[bool]() if rules.has_clean_averages else {False} for task in tasks}
    for task in tasks:
        if is_begun(task.folder):
            found[task.stage].add(has_clean_average(task.folder))
    return found


def _scaled_videos(study: Study, recipe: Recipe | None) -> int | None:
    is_scaled = study.answer.kind == "scaling" and study.answer.x == "videos"
    if not (is_scaled and recipe and recipe.train) or recipe.problems:
        return None
    return videos_for_training(recipe)[0]


def taken(study: Study, whole: Expansion) -> dict[Path, set[str]]:
    """The config hashes of the runs reused from other studies or pipelines, by their folder."""
    return {
        other: {a for a, task in whole.tasks.items() if other in task.folder.parents}
        for other in (*study.shared, *map(Path, study.pipelines))
    }


def _uncounted_optimizer(study: Study, whole: Expansion, *, counted: bool) -> list[str]:
    """A warning if the budgets leave out an optimizer that has FLOPs of its own."""
    budgeted = {stage for stage in study.stages if study.has_budget(stage)}
    tasks = (task for task in whole.tasks.values() if task.stage in budgeted)
    names = sorted({name for task in tasks for name in optimizer_names(task.plain)} - {ADAMW})
    if counted or not names:
        return []
    remedy = (
        "The study began that way and keeps its steps; run it in a new folder to count them."
        if study.count_optimizer
        else "Add count_optimizer=true, in a new folder if the study has begun."
    )
    return [
        f"This study's budgets leave out the FLOPs of the optimizer ({', '.join(names)}), which "
        f"can exceed the network's own, so its rows do not get equal compute. {remedy}"
    ]


def _refuse_latent_factors(path: Path, study: Study) -> None:
    """Reject factors that set ``latent`` in a study without variables, which cannot apply it."""
    for factor, values in study.factors.items():
        for stage, sets in (pair for value in values.values() for pair in value.items()):
            if "latent" in sets and study.stages[stage].config:
                raise ConfigError(
                    f"{path}: factors.{factor}: latent needs a study with `variables`; add "
                    "variables: {size: full}"
                )


def _check_readings(study: Study, whole: Expansion) -> None:
    """Refuse to read results.json of stages that write none, and references without a stage."""
    if study.references and not study.reconstructing:
        raise ConfigError(
            f"{', '.join(study.references)}: this study has no evaluation of reconstructions that "
            "could score a trained model; use configs/studies/backbones.yaml, or leave it out"
        )
    if twice := sorted(study.references.keys() & map(arm_name, study.arms)):
        raise ConfigError(f"references: a row is called {twice[0]} too; rename one of them")
    kinds = {t.stage: t.plain.get("stage", "") for t in whole.tasks.values()}
    for name, reading in (*study.measures.items(), *study.costs.items()):
        kind = str(kinds[reading.stage])
        command = study.stages[reading.stage].command or ""
        is_scored = interface_of({"stage": kind}).output.endswith(("scores", "speed"))
        gives = is_scored or command.startswith(COMMANDS_WITH_RESULTS)
        if reading.of is None and not gives:
            raise ConfigError(
                f"{name}: stage {reading.stage!r} ({kind or 'a command'}) writes no results.json; "
                "with `of: held_out` its metrics.jsonl is read"
            )


def _check_plugin_measures(study: Study, whole: Expansion) -> None:
    """Refuse to read the score of a metric plugin in a stage that will not measure it."""
    cells = [cell for cell in whole.cells if not is_reference(cell.arm)]
    for (name, measure), cell in itertools.product(study.measures.items(), cells):
        key, plain = measure.value.removeprefix(PLUGIN_PREFIX), cell.runs[measure.stage].plain
        section = "early." if "early" in plain else "held_out."
        path = f"{section if measure.of == 'held_out' else ''}metrics"
        # With a label and no plugins, this may be a value that a user's own stage writes.
        is_plugin = key != measure.value and (measure.label is None or value_at(plain, path))
        if is_plugin and not measure.optional and not value_at(plain, f"{path}.{key}"):
            raise ConfigError(
                f"measures.{name}: stage {measure.stage!r} does not measure {measure.value}; set "
                f"{path}.{key} in that stage"
            )


def _with_earlier(study: Study, seeds: Sequence[int]) -> tuple[int, ...]:
    """``seeds``, followed by any other seeds that have stored outcomes."""
    earlier = {outcome.seed for outcome in read_outcomes(Path(study.folder))}
    return (*seeds, *sorted(earlier.difference(seeds)))


def _chosen(cells: Sequence[Trial], only: str | Sequence[str] | None) -> tuple[Trial, ...]:
    if only is None:
        return tuple(cells)
    parts = [only] if isinstance(only, str) else only
    for part in parts:
        if not any(part in cell.name for cell in cells):
            names = "; ".join(dict.fromkeys(cell.name for cell in cells))
            raise ConfigError(f"--only: no row has {part!r} in its name; there are: {names}")
    return tuple(cell for cell in cells if any(part in cell.name for part in parts))
