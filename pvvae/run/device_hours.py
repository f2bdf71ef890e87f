"""The GPU-hours that a run has spent in its training steps."""

from pathlib import Path

from pvvae.config.reading import expected_form, read_object
from pvvae.run.folder import read_metrics


def device_hours(folder: Path) -> dict[int, float]:
    """For each logged step, the hours that all processes together have trained up to it.

    Evaluations, checkpoints and interruptions are left out.

    Args:
        folder: the run. A line of its log that gives no number of processes gets the number it
            was begun with.

    Raises:
        ConfigError: if its files are damaged.
    """
    path, begun_with = folder / "provenance.json", 1
    if path.exists():
        with expected_form(path):
            begun_with = int(read_object(path).get("processes") or 1)
    hours, before = {0: 0.0}, 0
    for line in read_metrics(folder):
        times = line.get("times", {})
        if (pace := times.get("seconds_per_step")) is not None:
            spent = pace * (line["step"] - before) * (times.get("processes") or begun_with)
            hours[line["step"]] = hours[before] + spent / 3600
            before = line["step"]
    return hours
