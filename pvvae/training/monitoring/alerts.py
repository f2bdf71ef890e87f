"""Alerts that a run waits for its data, stays below its planned speed, or has stopped learning."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any

from pvvae.errors import ConfigError

# --- Waiting for data

WAIT_SHARE = 0.25
"""The fraction of time spent waiting for data above which a run warns. Our choice."""
WAITING_SECONDS = 300.0
"""Seconds of slow loading before the warning. Ours: enough for workers and caches to warm up."""


class DataWait:
    """Warns once if a run keeps waiting for its data."""

    def __init__(self) -> None:
        self._lasted, self._said = 0.0, False

    def advice(self, times: Mapping[str, float], *, steps: int) -> str | None:
        """The warning, if it is due now. ``times`` are the timings of the last ``steps`` steps."""
        share = times.get("data_wait_share", 0.0)
        self._lasted = (
            self._lasted + steps * times["seconds_per_step"] if share > WAIT_SHARE else 0.0
        )
        if self._said or self._lasted < WAITING_SECONDS:
            return None
        self._said = True
        return (
            f"{share:.0%} of the time goes to waiting for data. Give the loader more workers and "
            "cores (data.workers), prepare clips no larger than they are trained at, or move them "
            "to a faster disk; `pvvae bench data` measures the loader"
        )


# --- Slow steps

SLOW_FACTOR = 2.0
"""Ratio of actual to planned step time at which a run warns. Ours: above a plan's usual error."""
SLOW_SECONDS = 600.0
"""Seconds of slow steps before the warning. Ours: longer than compiling and autotuning take."""
STRAGGLER = 1.5
"""The ``slowest_ratio`` above which a process that is always the slowest is named as the cause."""

Planned = Callable[[], float | None]
"""A function that returns the planned seconds per step, if known. A call may take half a minute."""


class SlowSteps:
    """Warns once if steps keep taking far longer than planned."""

    def __init__(self, planned: Planned) -> None:
        self._planned, self._said = cache(planned), False
        self._recent: list[tuple[float, Mapping[str, float]]] = []

    def advice(self, times: Mapping[str, float], *, steps: int) -> str | None:
        """The warning, if it is due now. ``times`` are the timings of the last ``steps`` steps."""
        if self._said:
            return None
        self._recent.append((steps * times["seconds_per_step"], times))
        if len(self._recent) < 3 or sum(seconds for seconds, _ in self._recent) < SLOW_SECONDS:
            return None
        lines, self._recent = [line for _, line in self._recent], []
        fastest, planned = min(line["seconds_per_step"] for line in lines), self._planned()
        # Waiting for data has a line of its own.
        if (
            planned is None
            or fastest < SLOW_FACTOR * planned
            or times.get("data_wait_share", 0) > WAIT_SHARE
        ):
            return None
        self._said = True
        return (
            f"a step takes {fastest:.3g} s, {fastest / planned:.1f} times as long as planned. "
            f"{_remedy(lines)}"
        )


def _remedy(lines: list[Mapping[str, float]]) -> str:
    ranks = {line.get("slowest_rank") for line in lines}
    if len(ranks) == 1 and all(line.get("slowest_ratio", 1.0) > STRAGGLER for line in lines):
        return (
            f"Process {lines[0]['slowest_rank']:.0f} keeps the others waiting: run `pvvae doctor` "
            "on its node, or exclude it"
        )
    tuning = "`pvvae plan CONFIG --measure` or tune=true finds faster options"
    if ranks == {None}:
        return f"Check that no other program uses the device or the cores; {tuning}"
    return f"Check the links between the GPUs (`pvvae doctor`, NCCL_SOCKET_IFNAME); {tuning}"


# --- Latents that carry little

FEW_CODES, FEWEST_CODES = 0.05, 16
"""Few codes are in use if both their share and their perplexity are below these. The share alone is
also low when a large code book meets small batches. Ours."""
FEW_CHANNELS = 0.25
"""The largest share of active channels that gets a warning. Ours."""
UNUSED_STEPS = 100
"""Steps for which the latents must carry little, since they may do so as training begins. Ours."""


class UnusedLatents:
    """Warns if few codes or channels stay in use, and again if the run ends like that."""

    def __init__(self) -> None:
        self._since: int | None = None
        self._said = False

    def advice(self, means: Mapping[str, Any], *, done: int, is_last: bool) -> str | None:
        """The warning, if it is due at this log line."""
        if (finding := _unused(means, done)) is None:
            self._since = None
            return None
        self._since = self._since or done
        has_lasted = done - self._since >= UNUSED_STEPS and not self._said
        if not (has_lasted or (is_last and done >= UNUSED_STEPS)):
            return None
        self._said = True
        return finding


def _unused(means: Mapping[str, Any], done: int) -> str | None:
    if means.get("code_usage", 1.0) < FEW_CODES and means["code_perplexity"] < FEWEST_CODES:
        return (
            f"only {100 * means['code_usage']:.2g}% of the codes are in use at step {done:,}; "
            "lower optimizer.lr, or raise optimizer.warmup"
        )
    channels = len(means.get("kl_channel", ()))
    if channels and means["channels_active"] <= FEW_CHANNELS * channels:
        return (
            f"only {means['channels_active']} of the {channels} latent channels are in use at step "
            f"{done:,}; lower objective.weight_kl or optimizer.lr"
        )
    return None


# --- Networks that have stopped learning

SATURATED = 16.0
"""Logit beyond which a logistic loss's gradient, exp(-16) = 1e-7, is lost in float32 rounding."""


class DeadNetworks:
    """Counts consecutive steps with a gradient of exactly 0, or with a saturated discriminator.

    REPA-E's recipe in fp16 lost its discriminator and then its denoiser at some 90,000 steps:
    losses and gradient norms went to exactly 0, and it trained on (End2End-Diffusion/REPA-E, issue
    30). Every process that is given the same values gives the same answers.
    """

    def __init__(self, most: int | None) -> None:
        """The run must end after ``most`` such steps in a row; None turns the check off."""
        self._most = most
        self._steps: dict[str, int] = {}

    def step(self, norms: Mapping[str, float], *, done: int) -> str | None:
        """Check a step's gradient norms, and return the reason to end the run, if there is one.

        Args:
            norms: each network's gradient norm by name, equal on all processes.
            done: the number of finished steps, including this one.
        """
        for name, norm in norms.items():
            if self._too_long(name, norm == 0.0, steps=1):
                return (
                    f"{name} was exactly 0 in {self._most:,} steps in a row up to step {done:,}: "
                    "this network learns nothing any more"
                )
        return None

    def line(self, means: Mapping[str, float | str], *, steps: int, done: int) -> str | None:
        """Check the mean logits of ``steps`` steps; return the reason to end the run, if any."""
        real, fake = means.get("logit_real"), means.get("logit_fake")
        if not isinstance(real, float) or not isinstance(fake, float):
            return None
        sure = real >= SATURATED and fake <= -SATURATED
        if self._too_long("logits", sure, steps=steps):
            return (
                f"the discriminator's logits were beyond {SATURATED:g} on either side in "
                f"{self._steps['logits']:,} steps in a row up to step {done:,}: what it says has "
                "no gradient left"
            )
        return None

    def _too_long(self, name: str, dead: bool, *, steps: int) -> bool:
        self._steps[name] = self._steps.get(name, 0) + steps if dead else 0
        return self._most is not None and self._steps[name] >= self._most


ADVICE = (
    "begin another run=... with a lower optimizer.lr, engine.precision=fp32 or (VAEs) a later "
    "objective.gan_start; watch.max_dead sets how many such steps are allowed"
)


def end_if(reason: str | None, folder: object) -> None:
    """End the run with a ConfigError that gives the ``reason`` and advice, unless it is None."""
    if reason is not None:
        raise ConfigError(f"{folder}: {reason}; {ADVICE}")
