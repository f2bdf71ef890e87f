"""What repeating a command means for each job: it is finished, continues, is new or is outdated.

A run is outdated if its config or its inputs have changed, or if an earlier job is about to change
them. Latents, samples and scores are then made again. Replacing trained weights needs the user's
consent, and can be undone: the earlier settings bring the earlier runs back.

A run that is only given more steps is not outdated if its schedule lets it continue or branch.
"""

import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from arch.plugins import COPY, using
from launchers.jobs.command import StageCommand
from launchers.jobs.graph import Job, input_writers, stage_job
from launchers.outputs import discard_results
from launchers.slurm.queue import check_free
from pvvae.errors import ConfigError
from pvvae.run.completeness import lost_file, lost_weights
from pvvae.run.copies import read_copy
from pvvae.run.data_seen import DIGITS, data_named, index_digest
from pvvae.run.declarations import NamedInput
from pvvae.run.fingerprints import recorded, replaced_versions
from pvvae.run.folder import checkpoint_folders, is_begun, is_finished, newest_step, read_config
from pvvae.run.inputs import (
    OutOfDateError,
    changed_captions,
    changed_modules,
    fingerprint_of,
    in_words,
    inputs_of,
)
from pvvae.run.interface import Input
from pvvae.run.outdated import matters, outdating
from pvvae.run.replaced import RETRAINED, bring_back, set_aside
from pvvae.run.resume import (
    WEIGHTS_ONLY,
    check_inputs,
    forbidden_changes,
    is_done,
    is_longer,
    other_data,
)

# --- Restoring replaced runs


def earlier_run(job: Job, before: Sequence[Job]) -> Path | None:
    """The run in ``.replaced`` that has this job's settings and inputs, or None.

    ``--rerun`` moves outdated runs there. If the user returns to the earlier settings, that run is
    moved back instead of being computed again.

    A finished run is preferred to an unfinished one, and then a newer run to an older one.
    ``before`` lists the jobs that precede this one, whose own earlier runs may be its inputs.
    """
    found = [run for run in replaced_versions(Path(job.name)) if _fits(run, job, before)]
    return max(found, key=lambda run: is_done(run, job.plain), default=None)


def _fits(run: Path, job: Job, before: Sequence[Job]) -> bool:
    """Whether a replaced run is intact, and was made with the job's settings and inputs."""
    assert isinstance(job.command, StageCommand)
    inputs = {key: _as_restored(one, before) for key, one in inputs_of(job.plain).items()}
    with suppress(ConfigError):  # a damaged run stays where it is
        if not is_begun(run) or (run / RETRAINED).exists() or lost_weights(run):
            return False
        if read_config(run).get("stage") != job.plain["stage"]:
            return False
        # A denoiser's config takes its shape from its latents. So the config is loaded again, with
        # the latents that will be moved back.
        sets = {key: one.name for key, one in inputs.items() if one.holds == "latents"}
        job = stage_job(replace(job.command, sets={**job.command.sets, **sets, "run": str(run)}))
        if job.problem or forbidden_changes(run, job.plain, job.config):
            return False
        then, done = recorded(run), is_done(run, job.plain)
        if changed_captions(run, job.plain) or any(changed_modules(run)):
            return False
        return all(
            fingerprint_of(one) == then[key]
            for key, one in inputs.items()
            if key in then and matters(one, trains=job.trains, finished=done)
        )
    return False


def _as_restored(one: NamedInput, before: Sequence[Job]) -> NamedInput:
    """The input, with its path changed to ``.replaced`` if its run will be moved back from there.

    Nothing has been moved at this point, so the original path still holds the newer run.
    """
    path = Path(one.name).resolve()
    for job in before:
        if job.earlier and path.is_relative_to(folder := Path(job.name).resolve()):
            return replace(one, name=str(job.earlier / path.relative_to(folder)))
    return one


# --- The states of jobs

RETRAIN = "--retrain was given"


def with_states(
    jobs: Sequence[Job], *, accept: bool = False, retrain: bool = False, have_run: int = 0
) -> list[Job]:
    """The jobs with their states. The first ``have_run`` of them have just been run.

    With ``accept``, no trained network stays outdated: a job that would change its inputs is held
    back, and what has changed already is accepted. With ``retrain``, all runs of a finished
    pipeline are outdated.
    """
    own = [replace(job, state="finished", changes=False) for job in jobs[:have_run]]
    own += map(_with_own_state, jobs[have_run:])
    if retrain and not have_run and _starts_over(own):
        own = [_outdated(j, RETRAIN) if j.plain and is_begun(Path(j.name)) else j for j in own]
    while True:
        found, causes = _propagate(own, restore=not (accept or retrain))
        number = next((n for n, job in enumerate(found) if job.needs_consent), None)
        if number is None or not accept:
            return found
        root = number
        while root in causes:
            root = causes[root]
        own[root] = _accepted(found[root]) if root == number else _kept(found[root])


def _starts_over(jobs: Sequence[Job]) -> bool:
    """Whether ``--retrain`` starts a pipeline again, or lets an interrupted one continue.

    An overfitting test always starts again, so that all its stages test the same source.
    """
    is_test = any(job.interface.output == "picked_clips" for job in jobs)
    return is_test or not any(job.plain and job.state in ("new", "continues") for job in jobs)


def lacking(jobs: Sequence[Job]) -> Iterator[str]:
    """A line for each job that cannot run because ``--accept`` keeps its input incomplete."""
    for number, job in enumerate(jobs):
        for one, writer in _deciding_inputs(job, jobs[:number]):
            if not _will_read(job, one):
                continue
            other, run = jobs[writer], Path(jobs[writer].name)
            if (
                other.state == "kept"
                and other.plain
                and (not is_finished(run) or lost_weights(run))
            ):
                yield f"{job.name} needs {other.name}, which is not complete"


def clear_outdated(jobs: Sequence[Job]) -> None:
    """Clear the folders of outdated runs, and move earlier runs back into theirs.

    If weights are replaced, all outdated runs are moved aside, so that the weights keep their
    latents, samples and scores. Otherwise the outdated results are deleted.

    Raises:
        ConfigError: if one of the runs is being written.
    """
    leaving = [j for j in jobs if j.plain and (j.state == "outdated" or j.earlier or j.branches)]
    for job in leaving:
        check_free(Path(job.name))
    keeps_all = any(job.trains or job.earlier for job in leaving)
    for job in reversed(leaving):  # so that the runs which a kill leaves are still outdated
        if not (run := Path(job.name)).exists():
            continue
        if keeps_all:
            _set_aside(job)
        else:
            discard_results(run, stage=job.plain["stage"])
            (run / "config.yaml").unlink(missing_ok=True)
    for job in leaving:
        if job.earlier:
            bring_back(job.earlier, Path(job.name))
            print(f"{job.name}: brought back from {job.earlier}")


def _set_aside(job: Job) -> None:
    run = Path(job.name)
    aside = set_aside(run, for_good=job.why == RETRAIN)
    links = [str(path.resolve()) for path in (aside, aside / "checkpoints") if path.is_symlink()]
    print(f"{run}: moved to {aside}" + f", with its files in {' and '.join(links)}" * bool(links))
    if job.branches and job.trunk_step is not None:
        from pvvae.training.branch import replace_by_longer  # imports torch

        replace_by_longer(aside, run, step=job.trunk_step, steps=job.plain["steps"])


def by_progress(job: Job) -> Job:
    """A stage's job with the state that its folder shows, ignoring changes of config or inputs."""
    run = Path(job.name)
    if is_done(run, job.plain):
        return replace(job, state="finished")
    if lost := lost_file(run):
        return replace(job, state="continues", why=f"{lost} is missing")
    # Latents and crops that were deleted come out as before, unless their inputs change too.
    changes = job.trains or job.interface.output == "samples"
    if not is_begun(run):
        return replace(job, state="new", changes=changes)
    why = "it was interrupted"
    if job.trains:
        why = f"at step {newest_step(run):,} of {job.plain['steps']:,}"
    return replace(job, state="continues", why=why, changes=changes)


def _with_own_state(job: Job) -> Job:
    if not job.plain:
        return job
    run = Path(job.name)
    try:
        job = by_progress(job)
        if not is_begun(run):
            return job
        if (stage := read_config(run).get("stage")) != job.plain["stage"]:
            raise ConfigError(f"{run}: holds a run of stage {stage}; move it elsewhere")
        found, why = forbidden_changes(run, job.plain, job.config), ""
        if found:
            found.sort(key=lambda line: line.startswith("steps: "))  # it may be no obstacle
            more = f", and {len(found) - 1} more" * (len(found) > 1)
            why = found[0].replace(": ", " was ", 1).replace(" != ", " and is now ", 1) + more
            if not (found[0].startswith("steps: ") and is_longer(run, job.plain)):
                return _outdated(job, why)
        elif is_longer(run, job.plain) and any(run.glob(f"checkpoints/*/{WEIGHTS_ONLY}")):
            why = f"steps is now {job.plain['steps']}"
        if not _is_accepted(job) and (changes := outdating(run, job.plain, finished=job.done)):
            return _outdated(job, in_words(changes))
    except ConfigError as error:
        return replace(job, state="continues", problem=str(error))
    return _lengthened(job, why) if why else job


def _lengthened(job: Job, why: str) -> Job:
    """A job with more steps than its run's schedule was made for: it branches, or is outdated."""
    from pvvae.training.branch import Branching, longer_from  # imports torch

    run, steps = Path(job.name), job.plain["steps"]
    if not (isinstance(job.config, Branching) and newest_step(run)):
        return _outdated(job, why)
    try:
        step = longer_from(job.config)
    except ConfigError as error:
        weights = f"{run.parent.name}_{run.name}_{newest_step(run)}"
        export = shlex.join(["pvvae", "export", job.name, weights, "--format", "pretrained"])
        keys = [f"{run.name}.init={weights}", f"{run.name}.steps={steps - newest_step(run)}"]
        advice = (
            f"To train its weights further under a new schedule, run `{export}`, and add "
            f"`{shlex.join(keys)} --rerun` to the pipeline's command"
        )
        return replace(_outdated(job, f"{why}, but {error}"), advice=advice)
    return replace(job, trunk_step=step, why=f"{why}, so it branches from step {step:,}")


def _is_accepted(job: Job) -> bool:
    """Whether the user's ``accept_data`` covers what has changed."""
    if not job.plain.get("accept_data"):
        return False
    try:
        check_inputs(Path(job.name), job.plain, done=job.done)
        if job.trains:
            other_data(Path(job.name), job.plain)
    except ConfigError:
        return False
    return True


def _propagate(own: Sequence[Job], *, restore: bool) -> tuple[list[Job], dict[int, int]]:
    """Propagate changes along the inputs. Also returns which job outdates which, by position."""
    jobs: list[Job] = []
    causes: dict[int, int] = {}
    captions: dict[int, int] = {}  # jobs that pass on new captions, and where those come from
    for number, job in enumerate(own):
        if job.preparation and job.preparation.has_new_captions and not job.done:
            captions[number] = number
        if job.state == "repeats" and any(jobs[k].changes for k in job.after):
            job = replace(job, state="outdated", why="runs before it will change")
        for one, writer in () if job.state == "kept" else _deciding_inputs(job, jobs):
            other, why = jobs[writer], ""
            keeps_encoder = (other.interface.output, other.state) == ("decoder", "continues")
            keeps_encoder &= other.earlier is None
            if other.changes and not (keeps_encoder and one.holds == "encoder"):
                causes[number], why = writer, f"{other.folder} will change"
            elif writer in captions and job.plain.get("text"):
                causes[number], why = captions[writer], "its captions will change"
            elif writer in captions and not job.trains:
                captions[number] = captions[writer]
            elif other.state == "new" and job.done:
                job = replace(job, why=f"unless {other.folder} comes out differently this time")
            if why:
                job = replace(job, changes=True) if job.state == "new" else _outdated(job, why)
                break
            has_trained = other.trains and other.state == "finished"
            if _will_read(job, one) and has_trained and (lost := lost_weights(Path(other.name))):
                gone = _outdated(other, f"{lost} is missing, and {job.name} needs its weights")
                return _propagate([*own[:writer], gone, *own[writer + 1 :]], restore=restore)
        jobs.append(_restored(job, jobs) if restore and not captions else job)
    return jobs, causes


def _restored(job: Job, before: Sequence[Job]) -> Job:
    """Mark a new or outdated job to be restored from a matching run in ``.replaced``, if any."""
    if not job.plain or not (job.state in ("new", "outdated") or job.branches):
        return job
    writers = (before[number] for _, number in _deciding_inputs(job, before))
    if any(other.changes and other.state != "restored" for other in writers):
        return job
    if (run := earlier_run(job, before)) is None:
        return job
    job = replace(job, earlier=run, changes=True, why=f"{run} has these settings")
    return replace(job, state="restored" if is_done(run, job.plain) else "continues")


def _deciding_inputs(job: Job, earlier: Sequence[Job]) -> Iterator[tuple[Input, int]]:
    """The inputs that decide a stage's result, each with the position of the job that writes it."""
    for one, number in input_writers(job, earlier):
        if one.use != "unrecorded" and matters(one, trains=job.trains, finished=job.done):
            yield one, number


def _will_read(job: Job, one: Input) -> bool:
    """Whether a job will read an input; initial weights are needed only at the start."""
    resumes = job.state == "continues" and checkpoint_folders(Path(job.name, "checkpoints"))
    return not (job.done or (one.use == "start" and resumes))


def _outdated(job: Job, why: str) -> Job:
    return job if job.state == "outdated" else replace(job, state="outdated", why=why, changes=True)


def _kept(job: Job) -> Job:
    return replace(job, state="kept", why=job.why or "it is gone", changes=False)


def _accepted(job: Job) -> Job:
    """An outdated training job, set to continue with its stored config and its present inputs."""
    run, why, command = Path(job.name), job.why, job.command
    assert isinstance(command, StageCommand)
    cannot_go_on = any(run.glob(f"checkpoints/*/{WEIGHTS_ONLY}"))
    if cannot_go_on or forbidden_changes(run, job.plain, job.config):
        command = replace(command, config=run / "config.yaml", sets={"run": job.name})
    job = replace(stage_job(command), after=job.after, why=why)
    if job.problem or is_done(run, job.plain) or lost_weights(run):
        return _kept(job)
    digests = ",".join(dict.fromkeys(one[:DIGITS] for one in _digests(job) if one))
    command = replace(command, sets={**command.sets, "accept_data": digests or None})
    job = by_progress(replace(job, command=command))
    return replace(job, why=f"{job.why}, although {why}")


def _digests(job: Job) -> Iterator[str | None]:
    """Every digest that the stage may want to find in ``accept_data``."""
    run, latents = Path(job.name), job.plain.get("latents")
    yield from map(index_digest, data_named(job.plain).values())
    try:
        with using(read_copy(run / COPY)):  # it keeps its own code
            check_inputs(run, job.plain, done=False)
    except OutOfDateError as error:
        yield error.digest
    yield from (change.now.digest for change in changed_captions(run, job.plain))
    if job.plain.get("text") and isinstance(latents, str) and is_finished(Path(latents)):
        from pvvae.data.latents.captions import latent_captions  # these import torch
        from pvvae.data.latents.shards import LatentDataset

        yield latent_captions(LatentDataset(Path(latents, "train"))).digest
