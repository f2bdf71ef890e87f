"""The description of a study's training on its page, which follows from the runs that it makes."""

from collections.abc import Mapping, Sequence

from launchers.studies.networks import FACTOR
from launchers.studies.origins import StatedSets
from pvvae.config.overrides import leaves
from pvvae.run.declarations import interface_of
from pvvae.study.cells import listed
from pvvae.study.outcomes import is_reference
from pvvae.study.spec.entries import references
from pvvae.study.spec.expansion import Task, Trial
from pvvae.study.spec.removal import is_users
from pvvae.study.spec.study import Study

TRAINED = {
    "image_vae": "the VAE on images",
    "video_vae": "the VAE on videos",
    "decoder": "its decoder alone",
    "denoiser": "a denoiser on the latents",
}
"""What a stage trains, by its output."""
UNTRAINED_AT_FIRST = ("cnn", "vit", "vit_plus")
"""The networks that are known to have no fitted or pretrained part."""


def note_of(study: Study, stated: StatedSets, cells: Sequence[Trial]) -> str:
    """The study's note. One of ours describes our design, and so goes if the user changes that.

    The note of a comparison of networks leaves the stages out, so that it always holds.
    """
    if is_users(stated.merged, "note"):
        return study.note
    rows = [cell for cell in cells if not is_reference(cell.arm)]
    if "networks" in study.variables and FACTOR in study.factors:
        stages = (name for name, task in rows[0].runs.items() if "backbone" in task.plain)
        free = [name for name in stages if not study.has_budget(name)]
        exception = f" The costs are not matched in {_stages(free)}." if free else ""
        return f"{_training(study, rows)} {study.note}{exception}"
    return _training(study, rows) if study.note and _is_reshaped(stated) else study.note


def _is_reshaped(stated: StatedSets) -> bool:
    """Whether the user has changed which stages, sweeps or rows there are, or where one starts."""
    for part in (part for part in stated.merged.parts if part.author == "user"):
        for (section, *keys), value in leaves(part.sets):
            depth = {"stages": 1, "measures": 1, "laws": 1, "factors": 2}.get(section)
            if value is None and len(keys) == depth:
                return True
            is_stage = section == "stages" and len(keys) > 1
            if is_stage and (keys[1] == "config" or (keys[1:] == ["sweep"] and value is None)):
                return True
    study = stated.study
    arm = study.arm({})
    changes = (one for stage in study.stages for one in stated.changes(arm, stage))
    return any(one.author == "user" and "init" in one.sets for one in changes)


def _training(study: Study, cells: Sequence[Trial]) -> str:
    """Sentences on what the rows train, from which weights, and at which learning rates."""
    rows = [_trained(cell) for cell in cells]
    if not (tasks := [task for row in rows for task in row.values()]):
        return "Nothing is trained."
    orders = dict.fromkeys(", then ".join(map(TRAINED.__getitem__, r)) or "nothing" for r in rows)
    said = [f"Each row trains {'either ' * (len(orders) > 1)}{'; or '.join(orders)}."]
    given = {str(init) for task in tasks if (init := task.plain.get("init")) and not _after(task)}
    networks = {task.plain["backbone"].get("name") for task in tasks if "backbone" in task.plain}
    if given:
        said.append(f"Training starts from the weights of {listed(sorted(given))}.")
    elif networks and networks <= {*UNTRAINED_AT_FIRST}:
        said.append("Each VAE starts from random weights.")
    if swept := list(dict.fromkeys(task.stage for task in tasks if task.sweep)):
        said.append(f"Sweeps choose the learning rates of {_stages(swept)}.")
    else:
        said.append("The learning rates were not swept, and may suit one row better.")
    if not any("decoder" in row for row in rows):
        said.append("No decoder is fine-tuned.")
    drawn = study.measures.get(study.answer.y)
    if drawn and drawn.of and (before := _after(cells[0].runs[drawn.stage])):
        stage = _stages([drawn.stage])
        said.append(f"The curves are of {stage}, whose step 0 is the end of {_stages([before])}.")
    return " ".join(said)


def _trained(cell: Trial) -> Mapping[str, Task]:
    """A cell's first run of each kind of training, in the order of a pipeline."""
    runs = {interface_of(task.plain).output: task for task in reversed([*cell.runs.values()])}
    return {kind: task for kind in TRAINED for output, task in runs.items() if output == kind}


def _after(task: Task) -> str | None:
    """The stage from whose weights a run starts."""
    return next(references(task.plain.get("init")), None)


def _stages(names: Sequence[str]) -> str:
    return f"the stage{'s' * (len(names) > 1)} {listed([f'“{name}”' for name in names])}"
