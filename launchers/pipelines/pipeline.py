"""A pipeline: a list of ``pvvae`` commands that run one after another.

    commands:
      - pvvae train configs/lapped/cpu/vae.yaml
      - pvvae report runs/lapped/cpu

Every command resumes where it stopped, so a killed pipeline does too. ``slurm:`` may hold options
of sbatch, for :mod:`launchers.slurm.batches`. A pipeline that needs the bundled weights names a
fallback under ``without_box:``, which is suggested if they are missing.
:func:`read_pipeline` applies the overrides of the command line.
"""

import hashlib
import os
import platform
import re
import shlex
import time
import traceback
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, fields, replace
from functools import cache, cached_property, partial
from pathlib import Path
from typing import Any

from launchers.jobs.command import (
    Command,
    ConsoleCommand,
    Give,
    StageCommand,
    give_status,
    read_command,
    typed,
)
from launchers.jobs.graph import Graph, Job, jobs_of, stage_job
from launchers.jobs.runner import Runner
from launchers.pipelines.annotations import skipping_unreadable, take_skip_unreadable
from launchers.pipelines.states import clear_outdated, lacking, with_states
from launchers.recipe import Stage, apply_recipe, ends, recipe_name, with_keys
from launchers.recipe.keys import ALL_KEYS, Rule, resolve
from launchers.recipe.overfit import JUDGE, overfit_recipe
from launchers.recipe.sizes import MOST_GPUS, Size
from launchers.recipe.variables import is_variable, read_variables, split_words
from launchers.slurm.queue import last_line
from pvvae import config as codec
from pvvae.config.layers import Change, file_change, overrulings, typed_changes
from pvvae.config.overrides import dotted, write_override
from pvvae.config.sources import ConfigFile, config_files
from pvvae.errors import ConfigError, one_line, prefixed
from pvvae.files import write_json
from pvvae.launch import exported
from pvvae.run import signals
from pvvae.run.declarations import PROVENANCE
from pvvae.run.folder import is_begun, is_finished
from pvvae.run.outdated import why_outdated
from pvvae.run.processes import STOPPED
from pvvae.run.progress import LOG, PLACE, log_line
from pvvae.run.resume import averaging_from_start, forbidden_changes
from pvvae.stored import begun
from pvvae.stored.runs import has_former_defaults
from pvvae.stored.steps import former_defaults
from pvvae.study.runs.journal import JOURNAL, Attempt, Journal
from stages import program


def model_commands(graph: Graph) -> list[str]:
    """The commands to suggest at the end, which use the graph's folder as a model."""
    folder = graph.folder
    outputs = [job.interface.output for job in graph.jobs if Path(job.name).parent == folder]
    name = f"./{folder}" if str(folder).startswith("-") else str(folder)
    commands = []
    denoisers = outputs.count("denoiser")
    # Of several denoisers, the folder stands for the one that was sampled.
    if denoisers == 1 or (denoisers and outputs.count("samples") == 1):
        commands += [["sample", "--run", name], ["export", name, f"{name}/generator"]]
    if (outputs.count("decoder") or outputs.count("video_vae")) == 1:
        commands.append(["reconstruct", "IN.mp4", "OUT.mp4", "--run", name])
    return [shlex.join(["pvvae", *words]) for words in commands]


# --- Applying variables and overrides

FOLDER = "folder"
RESOURCES = ("nodes", "gpus-per-node", "cpus-per-task", "time")
"""Options of sbatch that a size replaces."""
CONTROLLED = ("reconstruction_scores", "generation_scores")
"""Scores that get a control at step 0, since the paper has no figures for other data or sizes."""


def _adapted(
    pipeline: Pipeline, words: Sequence[str], *, slurm: Mapping[str, Any], on_slurm: bool
) -> Pipeline:
    """A pipeline of the paper's stages, under the user's variables and keys.

    The options in ``slurm`` win over those of a size.

    Raises:
        ConfigError: for a wrong variable, key or value.
    """
    import torch  # which most pipelines begin without

    from launchers.slurm.resources import asks_for_gpus, over_defaults

    commands, folder, options = pipeline.commands, pipeline.folder, pipeline.slurm
    given, keys = split_words(words, also=[FOLDER, *ends.given_models(words)])
    chosen = {name: value for name, value in given.items() if name != FOLDER}
    variables = read_variables(chosen, keys)
    stages, target, size = _stages(commands), folder, variables.size
    ends.check_start(chosen, is_test=size.overfit)
    stages = ends.with_model(stages, chosen)
    if chosen:
        target = folder.with_name(recipe_name(stages, variables) + ends.label_of(chosen))
    if chosen and not size.overfit:  # that test measures step 0 itself
        controls = partial(_with_controls, size=size)
        stages = resolve(stages, [Rule("design", "the paper has no figures to compare", controls)])
    if FOLDER in given:
        if not given[FOLDER]:
            raise ConfigError(f"{FOLDER}: needs a value; leave it out for {target}")
        target = Path(given[FOLDER])
    move = partial(_moved_stage, old=folder, new=target)
    stages = resolve(stages, [Rule("design", f"the folder {target}", move, ALL_KEYS)])
    stages, skipped = ends.from_model(stages, chosen, keys)
    if size.overfit:
        has_gpus = asks_for_gpus({**size.slurm, **slurm}) if on_slurm else torch.cuda.is_available()
        recipe = overfit_recipe(stages, variables, folder=target, has_gpus=has_gpus)
        pick, last = (StageCommand(config=recipe.stages[end].config) for end in (0, -1))
        commands = [pick, *commands, last]
    else:
        recipe = apply_recipe(stages, variables)
    rest = [
        ConsoleCommand(words=tuple(moved(word, folder, target) for word in command.words))
        if isinstance(command, ConsoleCommand)
        else command
        for command in _commands(commands, recipe.stages, without=skipped)
    ]
    if "size" in given:
        kept = {name: value for name, value in options.items() if name not in RESOURCES}
        options = over_defaults(kept | recipe.slurm, slurm)
    elif MOST_GPUS in recipe.slurm:
        options = codec.merge({MOST_GPUS: recipe.slurm[MOST_GPUS]}, options)
    verdict = str(target / JUDGE / "index.html")
    return replace(
        pipeline,
        commands=[*map(read_command, recipe.preparations), *rest],
        folder=target,
        result=verdict if size.overfit else moved(pipeline.result, folder, target),
        slurm=options,
        variables={**pipeline.variables, **given},
        gpu=recipe.gpu,
        notes=tuple(recipe.notes),
        problems=tuple(recipe.problems),
    )


def moved(text: str, old: Path, new: Path) -> str:
    """Move a path from inside ``old`` to inside ``new``. Any other text is returned unchanged."""
    if old == new or not Path(text).is_relative_to(old):
        return text
    path = str(new / Path(text).relative_to(old))
    return f"./{path}" if path.startswith("-") else path


def _with_controls(stage: Stage, size: Size) -> Stage:
    """Enable an evaluation's step-0 controls, unless its config or size sets ``controls``."""
    is_chosen = "controls" in stage.plain or size.keys(None).keys() & {
        "controls", f"{stage.kind}.controls",
    }  # fmt: skip
    return (
        stage.with_sets({"controls": True})
        if stage.output in CONTROLLED and not is_chosen
        else stage
    )


def _moved_stage(stage: Stage, old: Path, new: Path) -> Stage:
    texts = {key: text for key, text in dotted(stage.plain).items() if isinstance(text, str)}
    paths = {key: moved(text, old, new) for key, text in texts.items()}
    return stage.with_sets({key: path for key, path in paths.items() if path != texts[key]})


def _stages(commands: Sequence[Command]) -> list[Stage]:
    own = (one for one in commands if isinstance(one, StageCommand))
    return [
        Stage(one.config).under(*one.changes or [Change("design", "", one.sets)]) for one in own
    ]


def _commands(
    commands: Sequence[Command], stages: Sequence[Stage], *, without: Collection[int] = ()
) -> list[Command]:
    """``commands`` with the checked overrides of ``stages``, less the stages at these positions."""
    found: list[Command] = []
    numbered = enumerate(stages)
    for command in commands:
        if isinstance(command, StageCommand):
            number, stage = next(numbered)
            if number in without:
                continue
            stage.load()
            command = replace(command, sets=stage.sets, changes=stage.changes)
        found.append(command)
    return found


def _until(pipeline: Pipeline, name: str) -> Pipeline:
    """Stop after the named stage, and then only score and report what exists."""
    stages, last, skipped = ends.until(_stages(pipeline.commands), name)
    end = [n for n, one in enumerate(pipeline.commands) if isinstance(one, StageCommand)][last]
    commands = [
        one
        for number, one in enumerate(pipeline.commands)
        if number <= end or isinstance(one, StageCommand) or one.kind == "report"
    ]
    reports = [
        c.arguments.out for c in commands if isinstance(c, ConsoleCommand) and c.kind == "report"
    ]
    result = f"{reports[-1]}/index.html" if reports and reports[-1] else stages[last].plain["run"]
    return replace(
        pipeline,
        commands=_commands(commands, stages, without=skipped),
        result=result if skipped else pipeline.result,
    )


# --- Running a pipeline

LOGS = "logs"
INTERRUPTED = (*signals.INTERRUPTED, STOPPED)
"""Exit statuses of commands that were asked to stop."""


@dataclass(frozen=True, kw_only=True)
class PipelineFile:
    """Keys of a pipeline's file."""

    folder: str
    """Folder of the pipeline's logs, and usually of its runs."""
    result: str
    """Path of the pipeline's main output, such as its report page."""
    commands: tuple[str, ...]
    """Commands as one would type them."""
    slurm: dict[str, Any] = field(default_factory=dict)
    """Options of sbatch for every job."""
    without_box: str | None = None
    """Fallback pipeline if the bundled weights are missing; null if this one needs none."""
    variables: dict[str, str | None] = field(default_factory=dict)
    """Defaults for the words ``{name}`` in the commands, which ``name=value`` on the command line
    replaces; a null one must be given. With ``sized``, also for ``size=``, ``init=`` and so on."""
    sized: bool = False
    """Whether the pipeline consists of the paper's stages, and therefore accepts the variables
    ``videos=``, ``images=``, ``size=``, ``backbone=``, ``text=``, ``recipe=`` and ``folder=``."""
    tune: bool = False
    """Whether each training stage first benchmarks its speed options, once, and then uses the
    fastest."""
    deepspeed_config: str | None = None
    """A DeepSpeed config for all stages that train."""
    until: str | None = None
    """The last stage to run, after which the pipeline only scores and reports what exists."""


@dataclass(frozen=True, kw_only=True)
class Pipeline(Graph):
    """Commands that were read from a pipeline's file, or made for a table."""

    commands: list[Command]
    result: str
    """The path of the pipeline's main output, such as its report page."""
    variables: Mapping[str, str] = field(default_factory=dict)
    notes: tuple[str, ...] = ()
    """Messages for the user about settings that were changed to suit the data."""
    again: tuple[str, ...] = ()
    """The user's command, without ``pvvae``, ``--rerun`` and ``--accept``."""
    rerun: bool = False
    accept: bool = False
    retrain: bool = False
    have_run: int = 0
    """How many of its jobs this process has dealt with."""

    @cached_property
    def jobs(self) -> list[Job]:
        """One job for each command, with its current state."""
        jobs = jobs_of(self.commands)
        return with_states(jobs, accept=self.accept, retrain=self.retrain, have_run=self.have_run)

    def refusal(self) -> str:
        """A line on outdated trainings, with the commands that replace and that keep them."""
        again = shlex.join(["pvvae", *(self.again or ("pipeline", str(self.path)))])
        anew = f"train anew with `{again} --rerun`"
        for line in lacking(self.jobs):
            return f"--accept: {line}; {anew}"
        outdated = [job for job in self.jobs if job.needs_consent]
        if self.rerun or self.retrain or not outdated:
            return ""
        first = next(job for job in self.jobs if job.state == "outdated")
        first = first if first.preparation else outdated[0]
        can_keep = not any(lacking(replace(self, accept=True).jobs))
        return (
            f"{first.folder}: {one_line(first.why, 200)}, which outdates the weights of "
            f"{', '.join(job.label for job in outdated)}; {anew}"
            + f", or keep what is trained with `{again} --accept`"
            * can_keep
        )

    def get_ready(self) -> None:
        """Clear the folders of outdated runs, and bring earlier runs back.

        Raises:
            ConfigError: if this would replace trained weights without the user's consent.
        """
        if line := self.refusal():
            raise ConfigError(line)
        clear_outdated(self.jobs)
        (self.folder / LOGS / JOURNAL).unlink(missing_ok=True)  # it holds only the last failure
        super().get_ready()


def run_pipeline(
    pipeline: Pipeline | Path,
    *,
    give: Give = give_status,
    before: Callable[[Pipeline], object] = lambda pipeline: None,
) -> int:
    """Run the unfinished commands of a pipeline. Returns the first failing status, or 0.

    Args:
        pipeline: a pipeline, or the path of its YAML file.
        give: runs a command, and returns its exit status.
        before: called before the first command, unless nothing is left to do.

    Raises:
        ConfigError: if the file is no pipeline, or as ``get_ready``.
    """
    pipeline = read_pipeline(pipeline) if isinstance(pipeline, Path) else pipeline
    path, result, done_file = pipeline.path, pipeline.result, pipeline.folder / "pipeline.json"
    digest = _digest(path, pipeline.commands)
    done = done_file.exists() and f'"{digest}"' in done_file.read_text() and Path(result).exists()
    done = done and not pipeline.retrain
    # A variable may name a folder that has new files.
    if done and not pipeline.variables and all(map(_stays_done, pipeline.commands)):
        print(f"Nothing left to do: every command of {path} is done. See {result}")
        return 0
    before(pipeline)
    began = time.monotonic()
    pipeline.get_ready()
    done_file.unlink(missing_ok=True)
    if status := InOrder(pipeline, give).run():
        return status
    if not pipeline.accept:
        write_json(done_file, {"digest": digest})
    if uses := model_commands(pipeline):
        print("To use the trained models:", *uses, sep="\n  ")
    print(f"Done in {(time.monotonic() - began) / 60:.1f} min. See {result}")
    return 0


def _stays_done(command: Command) -> bool:
    """Whether a command that has succeeded is still up to date. This does not import torch."""
    if isinstance(command, ConsoleCommand):
        return not command.packs
    if not command.config.is_file():
        return True
    folder = program.run_folder(command.config, command.sets)
    return is_finished(folder) and not why_outdated(folder)


class InOrder(Runner[int]):
    """Runs a pipeline's jobs one after another in this terminal, until one fails."""

    def __init__(self, pipeline: Pipeline, give: Give) -> None:
        # A job that is finished now may be outdated by its turn.
        super().__init__([replace(job, state="new") for job in pipeline.jobs])
        self._pipeline, self._give, self._began = pipeline, give, time.monotonic()
        self._must_recheck = False

    def run(self) -> int:
        """Run all jobs from the copy of the user's code that the pipeline has stored."""
        with exported(self._pipeline.code_variables):
            return super().run()

    def begin(self, number: int) -> int | None:
        """Skip what is finished. Runs whose inputs were made again are examined first."""
        job = self._pipeline.jobs[number]
        if self._must_recheck and job.plain and job.state not in ("new", "outdated"):
            self._pipeline, self._must_recheck = replace(self._pipeline, have_run=number), False
            self._pipeline.get_ready()
            job = self._pipeline.jobs[number]
        # Only a recipe names the folder after the packing options, so others must check them.
        packs_again = job.preparation and job.state == "finished" and self._pipeline.gpu is None
        return 0 if job.done and not packs_again else None

    def attempt(self, number: int, environment: dict[str, str]) -> int:
        """Show the job's name and progress; its command and its steps go to its log."""
        job, place = self._pipeline.jobs[number], f"{number + 1}/{len(self.jobs)}"
        minutes = (time.monotonic() - self._began) / 60
        name = job.name.removeprefix(f"{self._pipeline.folder}/") if job.plain else job.label
        print(f"[{place}, {minutes:.1f} min] {one_line(name)}", flush=True)
        self._must_recheck |= not job.changes
        with exported({PLACE: place, LOG: str(self._log(number).absolute())}):
            log_line(typed(job.command))
            began = time.monotonic()
            try:
                status = self._give(job.command)
            except Exception:
                log_line(traceback.format_exc())
                self._note_failure(number, 1, began=began)
                raise
        if status and status not in INTERRUPTED:
            self._note_failure(number, status, began=began)
        return status

    def _note_failure(self, number: int, status: int, *, began: float) -> None:
        """Record a failure as a study does, for ``pvvae status`` and the bundle."""
        job, log = self.jobs[number], self._log(number)
        attempt = Attempt(
            address=log.stem,
            stage=job.plain.get("stage", ""),
            run=job.name if isinstance(job.command, StageCommand) else f"pvvae {job.label}",
            seconds=time.monotonic() - began,
            machine=platform.node(),
            failed=f"{last_line(log)} (status {status}, see {log.absolute()})",
        )
        with suppress(ConfigError, OSError):  # a full disk may be the failure
            Journal(log.parent).add(attempt)

    def end(self, number: int, result: int) -> int:
        """Record a job's exit status and return it, so that a failure stops the pipeline."""
        self.order.end(number, failed=bool(result))
        job, page = self.jobs[number], Path(self._pipeline.result)
        if result and job.plain and page.is_relative_to(job.name) and page.is_file():
            print(f"See {page}", flush=True)
        elif result:
            where = f"Stopped at {one_line(job.label)}, whose log is {self._log(number)}."
            print(f"{where} Run the pipeline again to continue.", flush=True)
        return result

    def _log(self, number: int) -> Path:
        return self._pipeline.folder / LOGS / f"{number + 1:02d}_{self.jobs[number].file_name}.log"


# --- Reading a pipeline's file

AS_BEGUN = "the release that began it"


def read_pipeline(path: Path, overrides: Sequence[str] = (), *, on_slurm: bool = False) -> Pipeline:
    """Read a pipeline from its YAML file, and apply the command-line overrides.

    Args:
        path: the pipeline's YAML.
        overrides: ``name=value`` for its variables, its own keys and the keys of its stages.
        on_slurm: whether it will be submitted, and not run on this machine.

    Raises:
        ConfigError: if the file cannot be read as a pipeline, or has words that no command has; or
            for an override that nothing takes.
    """

    @cache
    def read(*words: str) -> Pipeline:
        with begun.under_rules(words) as others:
            return _read(path, others, on_slurm=on_slurm)

    pipeline = read(*overrides)
    if not (candidates := begun.former_rules(run / PROVENANCE for run in _begun_runs(pipeline))):
        return pipeline

    def words_of(rules: begun.Rules) -> list[str]:
        words = [*overrides, begun.BY_PLACE]
        words = words if read(*words).commands != pipeline.commands else words[:-1]
        return [*words, *begun.former_values(_overrulings(read(*words)), rules)]

    words = begun.as_begun(overrides, candidates, words_of, lambda words: _runs_kept(read(*words)))
    said = list(words)

    def former(stage: StageCommand) -> dict[str, Any]:
        sets = program.former_blocks(stage.config, stage.sets)
        plain = program.resolved(replace(stage, sets={**stage.sets, **sets}).load())
        sets |= averaging_from_start(plain, run := Path(plain["run"]))
        if not is_begun(run):
            said.extend(write_override(f"{run.name}.{key}", value) for key, value in sets.items())
        return sets

    then = _with_derived(read(*words), AS_BEGUN, former)
    notes = [begun.note(then.folder, overrides, said)] if said != list(overrides) else []
    return replace(then, notes=(*then.notes, *notes))


def _with_derived(
    pipeline: Pipeline, source: str, sets_of: Callable[[StageCommand], Mapping[str, Any]]
) -> Pipeline:
    """The pipeline with further overrides for each of its stages."""

    def changed(command: Command) -> Command:
        with suppress(ConfigError):  # its job reports a config that cannot be read
            if isinstance(command, StageCommand) and (sets := sets_of(command)):
                changes = (*command.changes, Change("derived", source, sets))
                return replace(command, sets={**command.sets, **sets}, changes=changes)
        return command

    return replace(pipeline, commands=list(map(changed, pipeline.commands)))


def _stated(stage: StageCommand) -> dict[str, Any]:
    return codec.apply_values(codec.read_yaml(stage.config), stage.sets)


def _begun_runs(pipeline: Pipeline) -> Iterator[Path]:
    for stage in (one for one in pipeline.commands if isinstance(one, StageCommand)):
        with suppress(ConfigError):  # its job reports a config that cannot be read
            if is_begun(run := program.run_folder(stage.config, stage.sets)):
                yield run


def _overrulings(pipeline: Pipeline) -> Iterator[Change]:
    """The changes that overrule values of ours, by the pipeline's overrides that restore those."""
    for stage in (one for one in pipeline.commands if isinstance(one, StageCommand)):
        with suppress(ConfigError):
            # Without a size, a stage chooses its optimizer's rate when it starts.
            plain = _stated(stage)
            typed = [*program.changes_in(stage.config), *typed_changes(stage.sets)]
            rate = program.own_rate(plain, stage.config, typed)[0]
            name = Path(str(plain.get("run"))).name
            for one in overrulings([*stage.changes, rate]):
                yield replace(one, overrules={f"{name}.{k}": v for k, v in one.overrules.items()})


def _runs_kept(pipeline: Pipeline) -> int:
    """The number of runs that have begun with the settings that the pipeline gives them."""
    jobs = (stage_job(one) for one in pipeline.commands if isinstance(one, StageCommand))
    runs = ((Path(job.name), job) for job in jobs if job.plain and is_begun(Path(job.name)))
    return sum(not forbidden_changes(run, job.plain, job.config) for run, job in runs)


def _read(path: Path, overrides: Sequence[str], *, on_slurm: bool) -> Pipeline:
    data = codec.read_yaml(path)
    overrides, skips = take_skip_unreadable(overrides)
    declared = data.get("variables")
    names = list(declared) if isinstance(declared, Mapping) else []
    # A variable's value is text as typed, not YAML: a folder may be called "2024" or "a: b".
    pairs = [word.partition("=") for word in overrides]
    given = {name: value for name, _, value in pairs if name in names}
    own_keys = {one.name for one in fields(PipelineFile)} - {"folder" if data.get("sized") else ""}
    words = ["".join(pair) for pair in pairs if pair[0] not in names]
    own = [word for word in words if re.split("[.=]", word)[0] in own_keys]
    others = [word for word in words if word not in own]
    data = codec.apply_overrides(data, own)
    del data["plugins"]
    with prefixed(str(path)):
        file = codec.decode(PipelineFile, data)
    try:
        lines = [shlex.split(line) for line in file.commands]
    except ValueError as error:
        raise ConfigError(f"{path}: a command has {str(error).lower()}") from None
    variables = _variables(path, file.variables | given)
    lines = [[_filled(word, variables) for word in words] for words in lines]
    for words in lines:
        if words[:1] != ["pvvae"]:
            raise ConfigError(
                f"{path}: every command must begin with pvvae, got {shlex.join(words)!r}"
            )
    _check_box(file.without_box)
    files = config_files(path)
    source = next((one for one in files[::-1] if "commands" in one.data), files[-1])
    pipeline = Pipeline(
        path=path,
        commands=[_from_file(read_command(words[1:]), source) for words in lines],
        folder=Path(file.folder),
        result=file.result,
        slurm=file.slurm,
        variables=variables,
    )
    if file.sized:
        others = [*_recipe_words(variables, file.commands, typed=overrides), *others]
    if file.deepspeed_config:
        others.insert(0, write_override("deepspeed_config", file.deepspeed_config))
    if others and file.sized:
        stated = codec.apply_overrides({"slurm": {}}, own)["slurm"]
        if any(word.startswith("size=") for word in others):
            mine = [one.data.get("slurm") or {} for one in files if one.author == "user"]
            stated = {key: value for slurm in mine for key, value in slurm.items()} | stated
        pipeline = _adapted(pipeline, others, slurm=stated, on_slurm=on_slurm)
    elif others:
        keys = codec.read_overrides(others)
        stages = with_keys(_stages(pipeline.commands), keys, variables=[*variables])
        pipeline = replace(pipeline, commands=_commands(pipeline.commands, stages))
    if any(map(has_former_defaults, _begun_runs(pipeline))):
        pipeline = _with_derived(pipeline, AS_BEGUN, _unstated_defaults)
    if file.until is not None:
        pipeline = _until(pipeline, file.until)
    if skips:
        commands = list(map(skipping_unreadable, pipeline.commands))
        pipeline = replace(pipeline, commands=commands, skips_unreadable=True)
    return _tuned(pipeline) if file.tune else pipeline


def _unstated_defaults(stage: StageCommand) -> dict[str, Any]:
    """Those of :func:`former_defaults` for which a stage has no value of its own."""
    plain = _stated(stage)
    return {key: v for key, v in former_defaults(plain.get("stage")).items() if key not in plain}


def _recipe_words(
    variables: Mapping[str, str], commands: Sequence[str], *, typed: Sequence[str]
) -> list[str]:
    """A sized file's values for variables such as ``size``, unless its commands use the names.

    A typed ``init=`` or ``vae=`` replaces the file's model, whichever of the two names that has.
    """
    models = ends.given_models(typed) or [ends.INIT, ends.VAE]
    return [
        f"{name}={value}"
        for name, value in variables.items()
        if (is_variable(name) or (name in models and value != "null"))
        and not any(f"{{{name}}}" in line for line in commands)
    ]


def _from_file(command: Command, file: ConfigFile) -> Command:
    if not isinstance(command, StageCommand):
        return command
    return replace(command, changes=(file_change("design", file, command.sets),))


def _tuned(pipeline: Pipeline) -> Pipeline:
    from launchers.tuning.choice import tuning_sets  # with torch

    def fastest(stage: StageCommand) -> Mapping[str, Any]:
        return tuning_sets(str(_stated(stage).get("stage")), [stage.sets], folder=pipeline.folder)

    return _with_derived(pipeline, "tune=true", fastest)


def _variables(path: Path, values: Mapping[str, str | None]) -> dict[str, str]:
    for name, value in values.items():
        if not value:
            raise ConfigError(f"{path}: needs a value for {name}; add {name}=... to the command")
    return {name: os.path.expanduser(value) for name, value in values.items() if value}


def _filled(word: str, variables: Mapping[str, str]) -> str:
    return re.sub(r"\{(\w+)\}", lambda found: variables.get(found[1], found[0]), word)


def _check_box(without: str | None) -> None:
    """If the bundled weights are needed and missing, raise an error that names the fallback."""
    if without is None:
        return
    from pvvae.pretrained.box import open_box  # with torch, which most pipelines begin without

    try:
        open_box()
    except ConfigError as error:
        raise ConfigError(f"{error}; `pvvae pipeline {without}` starts from nothing") from None


def _digest(path: Path, commands: Sequence[Command]) -> str:
    """A digest of the commands, and of every YAML file beside or below the pipeline's."""
    files = sorted(path.resolve().parent.rglob("[!.]*.yaml"))
    content = hashlib.sha256(repr([["pvvae", *command.words] for command in commands]).encode())
    for file in files:
        content.update(file.read_bytes())
    return content.hexdigest()
