"""Finding a replaced run that has the settings and the inputs which a job now asks for."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from launchers.machines.command import StageCommand
from launchers.machines.job_graph import Job, stage_job
from pvvae.errors import ConfigError
from pvvae.run.completeness import lost_weights
from pvvae.run.declarations import NamedInput
from pvvae.run.fingerprints import fingerprint, recorded
from pvvae.run.folder import is_begun, read_config
from pvvae.run.inputs import changed_captions, inputs_of
from pvvae.run.outdated import matters
from pvvae.run.places import replaced_versions
from pvvae.run.replaced import RETRAINED
from pvvae.run.resume import forbidden_changes, is_done


def earlier_run(job: Job, before: Sequence[Job]) -> Path | None:
    """The best replaced run for a job, once the jobs ``before`` it have brought back theirs."""
    found = [run for run in replaced_versions(Path(job.name)) if _fits(run, job, before)]
    return max(found, key=lambda run: is_done(run, job.plain), default=None)


def _fits(run: Path, job: Job, before: Sequence[Job]) -> bool:
    assert isinstance(job.command, StageCommand)
    inputs = {key: _as_restored(one, before) for key, one in inputs_of(job.plain).items()}
    with suppress(ConfigError):  # a damaged run stays where it is
        if not is_begun(run) or (run / RETRAINED).exists() or lost_weights(run):
            return False
        if read_config(run).get("stage") != job.plain["stage"]:
            return False
        # A denoiser's config takes its shape from the latents, so it is read with the right ones.
        sets = {key: one.name for key, one in inputs.items() if one.holds == "latents"}
        job = stage_job(replace(job.command, sets={**job.command.sets, **sets, "run": str(run)}))
        if job.problem or forbidden_changes(run, job.plain, job.config):
            return False
        then, done = recorded(run), is_done(run, job.plain)
        return not changed_captions(run, job.plain) and all(
            fingerprint(one.name, encoder=one.holds == "encoder") == then[key]
            for key, one in inputs.items()
            if key in then and matters(one, trains=job.trains, finished=done)
        )
    return False


def _as_restored(one: NamedInput, before: Sequence[Job]) -> NamedInput:
    """An input at the place where it lies until its run has been brought back."""
    path = Path(one.name).resolve()
    for job in before:
        if job.earlier and path.is_relative_to(folder := Path(job.name).resolve()):
            return replace(one, name=str(job.earlier / path.relative_to(folder)))
    return one
