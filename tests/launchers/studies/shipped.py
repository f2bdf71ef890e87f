"""Reading the shipped studies."""

from launchers.studies.request import StudyRequest, read
from pvvae.config.codec import SHIPPED_CONFIGS
from pvvae.workflows.study.spec.expansion import Trial


def ask(name: str) -> StudyRequest:
    return read(SHIPPED_CONFIGS / "studies" / name, [], seeds=None, only=None)


def cells(asked: StudyRequest) -> dict[str, Trial]:
    return {", ".join(c.arm.values()): c for c in asked.expansion.cells if c.seed == 0}
