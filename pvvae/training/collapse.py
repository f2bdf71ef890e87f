"""Noticing that training has collapsed although its losses are finite.

A run has collapsed if its validation is far worse than its best one, unless it is only overfitting.
It has also collapsed if its training loss is far above its lowest. That second test is for runs
without held-out clips, and for runs whose EMA hides a collapse for thousands of steps.

Errors are compared in decibels, so that one rule serves a VAE's PSNR and a denoiser's flow loss.
The verdict depends only on the lines of metrics.jsonl, so a resumed run comes to the same one.
``recovery.py`` acts on it.
"""

import math
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import fmean
from typing import Any

Line = Mapping[str, Any]

PSNR_DROP = 4.0
"""Decibels below the best PSNR at which a VAE has collapsed. Ours: the healthy curves in
docs/results dip by up to 3.5 dB, when a new stage raises the learning rate again."""
START_ALLOWANCE = 1.0
"""The extra PSNR drop allowed, in dB, if the best step had another objective: it is step 0, or it
came before the GAN, which trades PSNR for texture. Our choice."""
GREY_PSNR = 10.0
"""Roughly the PSNR of a VAE that outputs grey. Near it, a smaller drop counts as a collapse."""
FLOW_RISE = 1.0
"""Decibels (26%) above the best flow loss at which a denoiser has collapsed. Ours: a trained one
that forgets everything loses only about 3 dB."""
TRAINING_MARGIN = 1.75
"""Our factor that widens the collapse limits for the training loss, which varies with the batch."""
WINDOW = 20
"""The fewest steps over which the training loss is averaged. It is also the number of first steps
in which the limits are doubled, because a new optimizer disturbs trained weights. Ours."""
LASTING = 3
"""Collapsed validations in a row after which a run is not expected to recover by itself. Ours."""
LARGE_LOGIT = 100.0
"""Attention logit above which a collapse is blamed on attention. Ours: bf16 steps are 0.5 there."""

LOWER_RATE = "a lower optimizer.lr"
DENOISER_KEYS = "denoiser.qk_norm=true (from scratch), engine.gradient_clipping=0.1"


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The collapse detector's assessment of a run at one validation."""

    healthy_step: int = 0
    """The latest validation that showed no sign of a collapse, to which the run may return."""
    best_step: int = 0
    since: int | None = None
    """The first validation of the present collapse; None if the run has not collapsed."""
    lasts: bool = False
    """Whether the collapse has lasted, with little recovery."""
    overfits: bool = False
    """Whether the validation is far worse than the best, while the training loss is better."""
    finding: str = ""
    """A clause for messages that compares the degraded metric with its value at the best step."""
    advice: str = ""
    """The likely cause and the keys to change, as a part of a sentence."""


@dataclass(frozen=True, kw_only=True)
class _Validation:
    step: int
    held_out: Line
    train: Line
    error: float
    """The held-out error in decibels. It is NaN if unknown, which makes every comparison false."""
    loss: float
    """The recent training loss in decibels, or NaN."""


class CollapseDetector:
    """Follows the lines of a run's log, and gives a verdict at each validation."""

    def __init__(self, *, gan_start: int | None = None, start: int = 0) -> None:
        """Ignore log lines up to step ``start``, if positive, since the run had other data then."""
        self._gan_start, self._start = gan_start, start
        self._train: Line = {}
        self._losses: list[tuple[int, float]] = []
        self._previous: _Validation | None = None
        self._best: _Validation | None = None
        self._lowest: _Validation | None = None
        self._severities: list[float] = []
        self._is_denoiser = False
        self.verdict = Verdict(healthy_step=start, best_step=start)

    def replay(self, lines: Iterable[Line], *, every: int) -> None:
        """Process a stored log. Without validations, check for a collapse every ``every`` steps."""
        has_validations = False
        for line in lines:
            if line["kind"] == "held_out":
                has_validations = True
                self.judge(line["step"], line)
            elif line["kind"] == "train":
                self.add(line["step"], line)
                if not has_validations and line["step"] % every == 0:
                    self.judge(line["step"], {})

    def add(self, step: int, train: Line) -> None:
        """Record the training loss from one log line."""
        loss = train.get("flow", train.get("mse"))
        if isinstance(loss, float) and step > self._start:
            self._train = train
            self._losses.append((step, loss))

    def judge(self, step: int, held_out: Line) -> Verdict:
        """Check a validation for a collapse. ``held_out`` is empty without held-out clips."""
        if self._start and step <= self._start:
            return self.verdict
        self._is_denoiser = "flow" in held_out or "flow" in self._train
        loss, window_start = self._mean_loss(step)
        now = _Validation(
            step=step, held_out=held_out, train=self._train, error=_error(held_out), loss=loss
        )
        best, lowest, previous = self._best or now, self._lowest or now, self._previous or now
        limit, noise = self._held_out_limit(best, step), self._noise()
        loss_limit = TRAINING_MARGIN * self._limit + noise
        # Both are fractions of their limits, so 1 is a collapse.
        drop, rise = (now.error - best.error) / limit, (loss - lowest.loss) / loss_limit
        # One bad batch can raise the mean of a window, so the window before it must agree.
        has_risen = rise > 1 and self._mean_loss(window_start)[0] - lowest.loss > loss_limit
        overfits = self._overfits(now, best, noise=noise)

        verdict = Verdict(healthy_step=self.verdict.healthy_step, best_step=best.step)
        if drop > 1 and not overfits:
            verdict = self._collapsed(now, best, drop, self._held_out_finding(now, best))
        elif has_risen:
            verdict = self._collapsed(now, lowest, rise, self._loss_finding(now, lowest))
        else:
            self._severities.clear()
            if drop > 1:
                verdict = replace(verdict, overfits=True, finding=self._held_out_finding(now, best))
            # Weights that are halfway to a collapse are a poor place to return to.
            reference = previous if overfits else best
            if not (now.error - reference.error > limit / 2 or rise > 0.5):
                verdict = replace(verdict, healthy_step=step)
        self._remember(now, previous)
        self.verdict = verdict
        return verdict

    def _remember(self, now: _Validation, previous: _Validation) -> None:
        if now.error < (self._best.error if self._best else math.inf):
            self._best = now
        # Averaging two validations keeps one window of easy clips from setting the standard.
        loss = now.loss if math.isnan(previous.loss) else (now.loss + previous.loss) / 2
        is_whole = now.step >= self._start + WINDOW
        if is_whole and loss < (self._lowest.loss if self._lowest else math.inf):
            self._lowest = replace(now, loss=loss)
        self._previous = now

    def _mean_loss(self, until: int) -> tuple[float, int]:
        """The mean loss in dB over the window up to ``until``, and the logged step before it."""
        losses: list[float] = []
        before = 0
        for step, loss in reversed(self._losses):
            if step <= until - WINDOW:
                before = step
                break
            if step <= until:
                losses.append(loss)
        return _decibels(fmean(losses)) if losses else math.nan, before

    def _noise(self) -> float:
        """Decibels by which the loss of a window may be higher by chance, as with small batches.

        Only rises between healthy lines count, since falls may be progress. Their mean is about
        half a standard deviation. Each is capped, so that one spike does not blind the detector.
        """
        healthy = [one for one in self._losses if one[0] <= self.verdict.healthy_step][-100:]
        rises = [
            min(3.0, max(0.0, _decibels(loss) - _decibels(before)))
            * math.sqrt(min(1.0, (step - earlier) / WINDOW))
            for (earlier, before), (step, loss) in pairwise(healthy)
        ]
        return 5 * fmean(rises) if rises else 0.0

    @property
    def _limit(self) -> float:
        return FLOW_RISE if self._is_denoiser else PSNR_DROP

    def _held_out_limit(self, best: _Validation, step: int) -> float:
        """Decibels by which the validation at ``step`` may be worse than the best."""
        if step < WINDOW:
            return 2 * self._limit
        if self._is_denoiser:
            return FLOW_RISE
        limit = min(PSNR_DROP, max(PSNR_DROP, -best.error - GREY_PSNR) / 2)
        meets_gan = self._gan_start is not None and best.step <= self._gan_start < step
        # The allowance does not help a run that has collapsed to count as recovered.
        return limit + START_ALLOWANCE * (
            (meets_gan or best.step == 0) and self.verdict.since is None
        )

    def _overfits(self, now: _Validation, best: _Validation, *, noise: float) -> bool:
        """Whether progress on the training clips explains a worse validation."""
        # A denoiser that memorises its clips can get arbitrarily bad on others, but a VAE cannot.
        most = math.inf if self._is_denoiser else 2 * PSNR_DROP
        if not (self._losses and now.error - best.error < most):
            return False
        held_out = now.held_out.get("flow", now.held_out.get("mse", 0.0))
        has_gap = _decibels(held_out) - now.loss > self._limit
        if math.isnan(best.loss):  # step 0 has none, and the first line may be collapsed already
            return has_gap and now.loss < _decibels(self._losses[0][1])
        # A denoiser trains at other noise levels than it is validated at, so its gap says little.
        return now.loss < best.loss + noise and (has_gap or self._is_denoiser)

    def _collapsed(
        self, now: _Validation, best: _Validation, severity: float, finding: str
    ) -> Verdict:
        self._severities.append(severity)
        recent = self._severities[-LASTING:]
        is_recovering = severity == min(recent) and severity < 0.75 * recent[0]
        return Verdict(
            healthy_step=self.verdict.healthy_step,
            best_step=best.step,
            since=self.verdict.since or now.step,
            lasts=len(recent) == LASTING and not is_recovering,
            finding=finding,
            # The first signs say most about the cause: later, everything is off.
            advice=self.verdict.advice or self._advice(now, best),
        )

    def _held_out_finding(self, now: _Validation, best: _Validation) -> str:
        def shown(one: _Validation) -> str:
            if not math.isfinite(one.error):
                return "not finite"
            return f"{one.held_out['flow']:.3g}" if self._is_denoiser else f"{-one.error:.1f} dB"

        return (
            f"held-out {'flow loss' if self._is_denoiser else 'PSNR'} is {shown(now)} at step "
            f"{now.step}, against {shown(best)} at the best step, {best.step}"
        )

    def _loss_finding(self, now: _Validation, lowest: _Validation) -> str:
        return (
            f"training {'flow loss' if self._is_denoiser else 'MSE'} is "
            f"{10 ** (now.loss / 10):.3g} at step {now.step}, against "
            f"{10 ** (lowest.loss / 10):.3g} at the best step, {lowest.step}"
        )

    def _advice(self, now: _Validation, best: _Validation) -> str:
        values, before = {**now.train, **now.held_out}, {**best.train, **best.held_out}
        cause, keys = "too high a learning rate", "a longer optimizer.warmup"
        pixel_gradient = values.get("grad_rec", 0.0) + values.get("grad_lpips", 0.0)
        if (logit := values.get("attention_logit", 0.0)) > LARGE_LOGIT:
            cause, keys = f"attention logits that have grown to {logit:.3g}", DENOISER_KEYS
        elif self._is_denoiser:
            keys = "engine.gradient_clipping=0.1"
        elif values.get("kl", math.inf) < before.get("kl", 0.0) / 4:
            cause = f"posterior collapse, as KL fell from {before['kl']:.3g} to {values['kl']:.3g}"
            keys = "a lower objective.weight_kl"
        elif values.get("grad_gan", 0.0) > pixel_gradient / 2:
            cause = "the GAN loss, whose gradient rivals that of the pixel losses"
            keys = "a lower objective.weight_gan, a lower objective.max_gan_scale"
        elif "grad_gan" in values:
            keys = "a lower objective.weight_gan"
        return f"the likely cause is {cause}; try {keys} or {LOWER_RATE}"


def _error(held_out: Line) -> float:
    """The error of a validation in decibels; NaN if it has none."""
    if "flow" in held_out:
        return _decibels(held_out["flow"])
    # PSNR takes pixels that are not finite for grey, and only the MSE shows them.
    is_finite = math.isfinite(held_out.get("mse", 0.0))
    return -float(held_out.get("psnr", math.nan)) if is_finite else math.inf


def _decibels(error: float) -> float:
    return 10 * math.log10(max(error, 1e-12)) if math.isfinite(error) else math.inf
