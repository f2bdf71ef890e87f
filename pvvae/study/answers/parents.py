"""What all seeds of an arm descend from, so that more seeds do not repeat it."""

from pvvae.study.cells import Condition
from pvvae.study.spec.references import references
from pvvae.study.spec.study import Study

WEIGHTS = ("vae", "latte", "init", "predictor")
"""Keys of stages that name trained weights."""


def unrepeated_runs(study: Study, one: Condition, other: Condition, stage: str) -> list[str]:
    """The common stages before ``stage`` in which two arms differ: each has a single such run."""
    return [
        name
        for name in _ancestors(study, one, other, stage)
        if name != stage
        and study.stages[name].config is not None  # commands prepare data, which is taken as given
        and not study.stages[name].seeded
        and any(
            study.sets(one.arm, earlier) != study.sets(other.arm, earlier)
            for earlier in _ancestors(study, one, other, name)
        )
    ]


def differ_in_given_weights(study: Study, one: Condition, other: Condition, stage: str) -> bool:
    """Whether, up to ``stage``, two arms differ in weights that the study does not train."""
    for name in _ancestors(study, one, other, stage):
        for key in WEIGHTS:
            values = [study.sets(cell.arm, name).get(key) for cell in (one, other)]
            if values[0] != values[1] and any(v and not [*references({key: v})] for v in values):
                return True
    return False


def _ancestors(study: Study, one: Condition, other: Condition, stage: str) -> list[str]:
    """``stage`` and all that it needs in either arm."""
    found = [stage]
    for name in found:
        needed = {need for cell in (one, other) for need in references(study.sets(cell.arm, name))}
        found.extend(sorted(needed - set(found)))
    return found
