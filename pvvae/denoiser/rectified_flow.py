"""Rectified flow: path, loss, samplers and guidance, for any network.

Source: Liu et al., "Flow straight and fast" (arXiv 2209.03003), with time running from data at 0
to noise at 1, as SD3, REPA and minRF write it (Liu et al. and SiT run it the other way):

    x_t = (1 - t) x + t noise,    velocity = dx_t / dt = noise - x.

The paper trains with it and samples with 100 Euler steps (section 4.1).
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Annotated, ClassVar, Literal

import torch
from torch import Tensor

from arch import registry
from arch.ranges import Count, Range, Share
from pvvae.config import check_ranges, decode
from pvvae.denoiser.plugins import Flow, SolverConfig, TimesConfig
from pvvae.errors import ConfigError

# --- Timesteps


def uniform_times(generator: torch.Generator, n: int) -> Tensor:
    """(n,) float32 times from U[0, 1), as in the rectified flow paper; on the CPU."""
    return torch.rand(n, generator=generator)


def logit_normal_times(generator: torch.Generator, n: int) -> Tensor:
    """(n,) float32 times from sigmoid(N(0, 1)), as in SD3, favouring the middle; on the CPU."""
    return torch.randn(n, generator=generator).sigmoid()


TIME_LAWS: dict[str, Callable[[torch.Generator, int], Tensor]] = {
    "uniform": uniform_times,
    "logit_normal": logit_normal_times,
}
"""The distributions of training times, by name."""


def draw_times(law: str | TimesConfig, generator: torch.Generator, *, groups: int) -> Tensor:
    """One clip's training time (1,), or with a plugin those (1, groups) of its latent frames.

    Raises:
        ConfigError: if a plugin returns anything else.
    """
    if isinstance(law, str):
        return TIME_LAWS[law](generator, 1)
    times = torch.as_tensor(law.draw(generator, groups)).float().flatten()
    if len(times) not in (1, groups) or not ((times >= 0) & (times <= 1)).all():
        raise ConfigError(
            f"times: {law.name} drew {times.tolist()}; return 1 or {groups} values in [0, 1]"
        )
    return times.expand(1, groups)


def shift_of(shape: Sequence[int], *, base: Count | None) -> float:
    """The shift s = sqrt(d / base) for a latent (c, t, h, w) of d elements; 1 if base is None.

    Esser et al. (SD3, arXiv 2403.03206) introduced the shift for higher resolutions. RAE (arXiv
    2510.11690) lets it grow with an image's channels and positions; counting a video's groups too
    is our extension. The paper's t4 s16 c64 of 17 x 256 x 256 has d = 81,920, so s = 4.47 at RAE's
    base of 4,096.
    """
    return math.sqrt(math.prod(shape) / base) if base is not None else 1.0


def shifted[Time: (float, Tensor)](time: Time, shift: float) -> Time:
    """s t / (1 + (s - 1) t) for s = ``shift``. An s above 1 moves times towards noise.

    The map is increasing and fixes 0 and 1. The form below keeps 1 exact in floating point.
    """
    return time / (time + (1 - time) / shift)


def grid(steps: int, *, shift: float) -> list[tuple[float, float]]:
    """The (current, next) times of a sampler's steps from 1 to 0: uniform, then shifted."""
    times = torch.linspace(1, 0, steps + 1, dtype=torch.float64).tolist()
    return list(pairwise(times if shift == 1 else [shifted(time, shift) for time in times]))


# --- The flow and its sampler

Velocity = Callable[[Tensor, Tensor], Tensor]
"""(x (B, ...), time (B,)) -> velocity (B, ...); an unconditional denoiser is one."""
LabelledVelocity = Callable[[Tensor, Tensor, Tensor | None], Tensor]
"""(x (B, ...), time (B,), label (B,) or None) -> velocity (B, ...): a denoiser."""
Slope = Callable[[Tensor, float], Tensor]
"""(x (B, ...), time) -> velocity (B, ...), float32: at one time for the whole batch."""
SolverStep = Callable[[Slope, Tensor, float, float], None]
"""(slope, x, current time, next time): advances x to the next time, in place."""
OnStep = Callable[[int, Tensor], None]
"""Called with the number of finished steps and the current x, which the next step overwrites."""


@dataclass(frozen=True, kw_only=True)
class SamplerConfig:
    """Settings of the ODE sampler.

    Raises:
        ConfigError: for a value that cannot be used.
    """

    steps: Annotated[int, Range(1, 1_000_000)] = 100
    """Number of solver steps (section 4.1 uses 100 Euler steps)."""

    method: str | SolverConfig = "euler"
    """The solver: euler as in section 4.1, heun, midpoint, or a plugin's. Heun and midpoint
    evaluate the network twice a step. A solver's own keys are set as ``{name: NAME, KEY: ...}``."""

    time_shift: Count | None = None
    """Reference latent size, in elements, for the size-dependent timestep shift (RAE uses 4,096);
    null means uniform steps, as in the paper. Latents with more elements get finer steps near the
    noise, to match training with the same value."""

    temperature: Annotated[float, Range(0.0, 10.0)] | None = None
    """Standard deviation of the initial noise; null is 1. Lower values give cleaner but less varied
    samples."""

    guidance: Annotated[float, Range(0.0, 1_000.0)] = 1.0
    """Classifier-free guidance scale (Ho and Salimans 2022); 1 is no guidance. The paper states no
    value, so the default leaves the model unguided."""

    guidance_interval: tuple[Share, Share] = (0.0, 1.0)
    """Range of timesteps (0 is clean data, 1 is noise), inclusive, in which guidance applies
    (Kynkaanniemi et al. 2024)."""

    guidance_channels: Literal["all", "first4"] = "all"
    """``first4`` guides only latent channels 0 to 3, as Latte's public code does for any number of
    channels. Published results of 16-channel VAEs (LeanVAE) were made that way."""

    def __post_init__(self) -> None:
        check_ranges(self)
        known = registry.names(SolverConfig)
        if self.method not in known and not isinstance(self.method, SolverConfig):
            raise ConfigError(
                f"sampler.method must be one of {', '.join(known)}, got {self.method!r}; to add "
                f"one, name its file under plugins: (see {SolverConfig.manual})"
            )
        _ = self.solver  # it may have keys without a default
        low, high = self.guidance_interval
        if low > high:
            raise ConfigError(
                f"sampler.guidance_interval must be two rising times in [0, 1], got [{low}, {high}]"
            )
        if self.guidance_channels not in GUIDED_CHANNELS:
            raise ConfigError(
                f"sampler.guidance_channels must be one of {', '.join(GUIDED_CHANNELS)}, "
                f"got {self.guidance_channels!r}"
            )

    @property
    def solver(self) -> SolverConfig:
        """The solver that ``method`` names."""
        if isinstance(self.method, str):
            return decode(SolverConfig, {"name": self.method}, "sampler.method")
        return self.method


def interpolate(x: Tensor, noise: Tensor, t: Tensor) -> Tensor:
    """x_t = (1 - t) x + t noise, for x and noise (B, ...) and t (B,).

    Or, for latents (B, c, t, h, w), a time (B, groups) for each group.
    """
    t = _per_group(t, x) if t.ndim == 2 else _per_sample(t, x)
    return (1 - t) * x + t * noise


def known_times(time: Tensor, known: Tensor, *, groups: int) -> Tensor:
    """Per-group times (B, groups): 0 (clean) for the first ``known`` (B,), else ``time``."""
    later = torch.arange(groups, device=time.device) >= known[:, None]
    return (time if time.ndim == 2 else time[:, None]) * later


def velocity(x: Tensor, noise: Tensor) -> Tensor:
    """The regression target, the derivative of the path: noise - x."""
    return noise - x


def flow_loss(
    predicted: Tensor, x: Tensor, noise: Tensor, *, known: Tensor | None = None
) -> Tensor:
    """Squared error of the predicted velocity, averaged within each sample: (B, ...) -> (B,).

    Always computed in float32. It is per sample so that the caller can weight it by time.

    Args:
        predicted, x, noise: (B, ...); (B, c, t, h, w) if ``known`` is given.
        known: (B,) number of leading groups that were given clean. They are left out of the loss.
    """
    error = (predicted.float() - velocity(x.float(), noise.float())).square()
    if known is None:
        return error.flatten(1).mean(dim=1)
    of_groups = error.mean(dim=(1, 3, 4))  # (B, t)
    unknown = torch.arange(error.shape[2], device=error.device) >= known[:, None]
    return (of_groups * unknown).sum(dim=1) / unknown.sum(dim=1)


def drop_labels(label: Tensor, uniform: Tensor, *, rate: float, null_label: int) -> Tensor:
    """Replace labels by the null label where ``uniform``, (B,) draws from U[0, 1), is below rate.

    Classifier-free guidance requires this label dropout. Latte and DiT use a rate of 0.1.
    """
    return torch.where(uniform.to(label.device) < rate, null_label, label)


def guided(
    denoiser: LabelledVelocity,
    *,
    label: Tensor | None,
    null_label: int | Tensor,
    config: SamplerConfig,
) -> Velocity:
    """The velocity that ``sample`` follows, with classifier-free guidance.

    null + guidance * (conditional - null), both halves in one batch of 2B. Where there is nothing
    to guide (guidance 1, or a time outside the interval) the network runs on B samples.

    Args:
        denoiser: called with x, time and label.
        label: (B,) classes; None for an unconditional network.
        null_label: the label that means "no class", or one (B,) for each sample.
        config: how much to guide, when, and which channels.

    Raises:
        ConfigError: if an unconditional network is to be guided.
    """
    if config.guidance == 1:
        return lambda x, time: denoiser(x, time, label)
    if label is None:
        raise ConfigError(
            f"sampler.guidance: an unconditional denoiser cannot be guided, got {config.guidance}; "
            "set it to 1.0"
        )
    both_labels = torch.cat([label, torch.zeros_like(label) + null_label])
    low, high = config.guidance_interval
    always = (low, high) == (0.0, 1.0)
    chosen = GUIDED_CHANNELS[config.guidance_channels]

    def velocity_with_guidance(x: Tensor, time: Tensor) -> Tensor:
        inside = (low <= time) & (time <= high)  # (B,) or (B, t)
        if not always and not inside.any():  # the only synchronization with the GPU
            return denoiser(x, time, label)
        both = denoiser(x.repeat(2, *[1] * (x.ndim - 1)), torch.cat([time, time]), both_labels)
        conditional, null = both.float().chunk(2)
        spread = _per_group if time.ndim == 2 else _per_sample
        excess = spread((config.guidance - 1) * inside, x) * (conditional - null)
        conditional[:, chosen] += excess[:, chosen]
        return conditional

    return velocity_with_guidance


def continuing(denoiser: LabelledVelocity, known: Tensor) -> LabelledVelocity:
    """Condition a denoiser on the first groups of a clip, which it sees clean, at time 0.

    The sampler's output for those groups is meaningless, so replace it by ``known`` afterwards. The
    denoiser must have been trained with ``history``.

    Args:
        denoiser: takes a time for each group.
        known: (B, c, k, h, w) latents.
    """
    groups = known.shape[2]

    def velocity_after(x: Tensor, time: Tensor, label: Tensor | None) -> Tensor:
        copies = known.repeat(len(x) // len(known), 1, 1, 1, 1)  # guidance doubles the batch
        seen = torch.cat([copies, x[:, :, groups:]], dim=2)
        given = torch.full((len(x),), groups, device=x.device)
        return denoiser(seen, known_times(time, given, groups=x.shape[2]), label)

    return velocity_after


def sample(
    velocity_fn: Velocity, noise: Tensor, config: SamplerConfig, *, on_step: OnStep | None = None
) -> Tensor:
    """Integrate the velocity from noise (B, ...) at time 1 to data at time 0, without gradients.

    Takes ``config.steps`` uniform steps, or finer ones near the noise with ``time_shift``. Euler
    evaluates the velocity exactly ``steps`` times, where several public samplers do one fewer. The
    state is float32, and no step of the shipped solvers synchronizes with the GPU. This function
    ignores ``config.guidance``: apply ``guided`` first.

    Args:
        velocity_fn: called with x (B, ...) and time (B,), both float32 on the noise's device.
        noise: standard normal, (B, ...).
        config: number of steps and solver.
        on_step: called after every step.

    Raises:
        ConfigError: if a plugin's solver does not yield one state for each step.
    """
    times = grid(config.steps, shift=shift_of(noise.shape[1:], base=config.time_shift))
    x = noise.to(torch.float32, copy=True)
    if config.temperature is not None:
        x.mul_(config.temperature)

    def slope(at: Tensor, time: float | Tensor) -> Tensor:
        if isinstance(time, Tensor) and time.ndim:
            return velocity_fn(at, time.to(at).expand(len(at), at.shape[2])).float()
        return velocity_fn(at, at.new_full((len(at),), float(time))).float()

    solver, done = config.solver, 0
    with torch.no_grad():
        for state in solver.solve(x, Flow(velocity=slope, times=times, noise=noise)):
            if not isinstance(state, Tensor) or state.shape != noise.shape:
                break
            x, done = state, done + 1
            if on_step is not None and done <= config.steps:
                on_step(done, x)
    if done != config.steps:
        raise ConfigError(
            f"sampler.method: {solver.name} yielded {done} states of shape {tuple(noise.shape)} "
            f"for {config.steps} steps; yield one after each step"
        )
    return x


def euler_step(slope: Slope, x: Tensor, now: float, after: float) -> None:
    """Advance ``x`` in place by one first-order Euler step, with one velocity evaluation."""
    x.add_(slope(x, now), alpha=after - now)


def heun_step(slope: Slope, x: Tensor, now: float, after: float) -> None:
    """Advance ``x`` in place by a second-order step, with the mean of the slopes at both ends."""
    first = slope(x, now)
    second = slope(x.add(first, alpha=after - now), after)
    x.add_(first + second, alpha=0.5 * (after - now))


def midpoint_step(slope: Slope, x: Tensor, now: float, after: float) -> None:
    """Advance ``x`` in place by a second-order step, with the slope at the step's midpoint."""
    half_way = 0.5 * (now + after)
    middle = x.add(slope(x, now), alpha=half_way - now)
    x.add_(slope(middle, half_way), alpha=after - now)


STEPS: dict[str, SolverStep] = {"euler": euler_step, "heun": heun_step, "midpoint": midpoint_step}
GUIDED_CHANNELS: dict[str, slice] = {"all": slice(None), "first4": slice(4)}


@registry.register(SolverConfig, "euler")
@dataclass(frozen=True, kw_only=True)
class EulerConfig(SolverConfig):
    """The first-order solver of section 4.1."""

    def solve(self, x: Tensor, flow: Flow) -> Iterator[Tensor]:
        return _repeated(STEPS["euler"], x, flow)


@registry.register(SolverConfig, "heun")
@dataclass(frozen=True, kw_only=True)
class HeunConfig(SolverConfig):
    """A second-order solver, with the mean of the slopes at both ends of a step."""

    evaluations: ClassVar[int] = 2

    def solve(self, x: Tensor, flow: Flow) -> Iterator[Tensor]:
        return _repeated(STEPS["heun"], x, flow)


@registry.register(SolverConfig, "midpoint")
@dataclass(frozen=True, kw_only=True)
class MidpointConfig(SolverConfig):
    """A second-order solver, with the slope in the middle of a step."""

    evaluations: ClassVar[int] = 2

    def solve(self, x: Tensor, flow: Flow) -> Iterator[Tensor]:
        return _repeated(STEPS["midpoint"], x, flow)


def _repeated(step: SolverStep, x: Tensor, flow: Flow) -> Iterator[Tensor]:
    for now, after in flow.times:
        step(flow.velocity, x, now, after)
        yield x


def _per_group(value: Tensor, like: Tensor) -> Tensor:
    """(B, groups) -> (B, 1, groups, 1, 1), on the device of ``like``."""
    return value.to(like.device)[:, None, :, None, None]


def _per_sample(value: Tensor, like: Tensor) -> Tensor:
    """(B,) -> (B, 1, ..., 1), with as many axes as ``like`` and on its device."""
    return value.to(like.device).reshape(-1, *[1] * (like.ndim - 1))
