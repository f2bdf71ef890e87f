"""Finding an earlier run that a job can reuse, so that ``--rerun`` can be undone.

``--rerun`` moves outdated runs into the folder ``.replaced``. If the user later returns to the
earlier settings, the run that was made with them is moved back, and is not computed again.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from launchers.machines.command import StageCommand
from launchers.machines.job_graph import Job, stage_job
from pvvae.errors import ConfigError
from pvvae.run.completeness import lost_weights
from pvvae.run.declarations import NamedInput
from pvvae.run.discarding import RETRAINED
from pvvae.run.fingerprints import fingerprint, recorded, replaced_versions
from pvvae.run.folder import is_begun, read_config
from pvvae.run.inputs import changed_captions, inputs_of
from pvvae.run.outdated import matters
from pvvae.run.resume import forbidden_changes, is_done


def earlier_run(job: Job, before: Sequence[Job]) -> Path | None:
    """The run in ``.replaced`` that has this job's settings and inputs, or None.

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
        return not changed_captions(run, job.plain) and all(
            fingerprint(one.name, encoder=one.holds == "encoder") == then[key]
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
