"""Reading the shipped studies, and the toy studies of the tests."""

from launchers.studies.request import StudyRequest, read
from pvvae.study.spec.expansion import Trial
from tests.support.tiny import study_file


def ask(name: str) -> StudyRequest:
    return read(study_file(name), [], seeds=None, only=None)


def cells(asked: StudyRequest) -> dict[str, Trial]:
    return {", ".join(c.arm.values()): c for c in asked.expansion.cells if c.seed == 0}
