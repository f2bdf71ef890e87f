"""DeepSpeed's observers, which a user's DeepSpeed config turns on: logs, profiles and monitors.

Several of them write to DeepSpeed's logger, which we silence because it is so talkative, or wait
for a call from the training script. They also assume that a script has one engine.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from deepspeed.comm.comm import comms_logger
from deepspeed.runtime.engine import DeepSpeedEngine
from deepspeed.utils import comms_logging

from pvvae import distributed
from pvvae.run.progress import say

MONITORS = ("csv_monitor", "tensorboard")
DEFAULT_JOB = "DeepSpeedJobName"
"""The subfolder in which DeepSpeed's monitors write unless they are given a ``job_name``."""


def with_own_outputs(settings: Mapping[str, Any], name: str) -> dict[str, Any]:
    """DeepSpeed's config for a run's further engine, with its ``name`` in every output's path."""
    own = dict(settings)
    for monitor in MONITORS:
        if (section := settings.get(monitor, {})).get("enabled"):
            own[monitor] = section | {"job_name": f"{section.get('job_name', DEFAULT_JOB)}/{name}"}
    if file := (section := settings.get("flops_profiler", {})).get("output_file"):
        path = Path(file).with_stem(f"{Path(file).stem}_{name}")
        own["flops_profiler"] = section | {"output_file": str(path)}
    return own


class ObservedEngine(DeepSpeedEngine):  # type: ignore[misc]
    """Prints what the user's observers report, and counts steps from the start of the run."""

    label = "DeepSpeed"
    """The beginning of this engine's lines."""
    _first_step = 0

    def begin_reporting(self, name: str | None) -> None:
        """Call once after the engine has been built. ``name`` tells it from the run's first one."""
        if name is not None:
            self.label = f"{self.label} ({name})"
        self.tput_timer.logging = self._say
        if comms_logger.enabled:
            comms_logging.log_dist = lambda line, ranks: say(line)  # for "verbose"
        if self.dump_state():
            # Networks, optimizers and tensors would take thousands of lines.
            plain = (bool, int, float, str, type(None))
            for key, value in sorted((vars(self._config) | vars(self)).items()):
                shown = value if isinstance(value, plain) else f"<{type(value).__name__}>"
                self._say(f"{key} = {shown}")

    def count_from(self, step: int) -> None:
        """Continue the monitors' series, and the lines of ``steps_per_print``, at a loaded step."""
        self._first_step = self.global_steps = step
        self.global_samples = step * self.train_batch_size()

    def flops_profiler_profile_step(self) -> int:
        """The step to profile, which counts from a resume so that a profile can be added there."""
        return int(super().flops_profiler_profile_step()) + self._first_step

    def _report_progress(self, step: int) -> None:
        if step > 0:  # DeepSpeed also calls this as it builds any engine
            self._say(f"step={step}, skipped={self.skipped_steps}, lr={self.get_lr()[0]:.3g}")

    def _say(self, line: str) -> None:
        say(f"{self.label}: {line}")


def report_communication() -> None:
    """Print the table of ``comms_logger`` for the collectives since the last call, if any."""
    if comms_logger.comms_dict and distributed.is_main():
        comms_logger.log_all()
    comms_logger.comms_dict.clear()  # it keeps the time of every call
