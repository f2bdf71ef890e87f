"""Steps with an option of the config say that they were taken, then what they cost."""

from launchers.gpu_checks import training
from launchers.gpu_checks.declarations import Figure


def test_the_first_figure_counts_the_steps(monkeypatch) -> None:
    given = []

    def steps_of(*words: str) -> list[Figure]:
        given.append(words)
        return [Figure(name="a step:", value=0.5)]

    monkeypatch.setattr(training, "steps_of", steps_of)
    lines = [figure.line for figure in training.offload()]
    assert lines == ["steps with finite losses: 5", "a step: 0.5"]
    assert given == [("tiny/vit/predictive", "engine.offload=optimizer")]
