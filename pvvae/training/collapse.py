"""Noticing that training has collapsed, or has never learned, although its losses are finite.

The detector follows the held-out error, LPIPS and the training loss. The last is for runs without
held-out clips, for the steps between validations, and for an EMA that hides a collapse. A run gets
a warning if any of them is far worse than its best. It is stopped only if the fall was sudden, has
lasted, and brought no gain elsewhere, because a needless rollback destroys work. An EMA spreads a
sudden fall over many validations, so there the training loss says whether it was sudden.

Errors are compared in decibels, so that one rule serves a VAE's PSNR and a denoiser's flow loss.
An unknown value is NaN, which makes every comparison false. The verdict depends only on the lines
of metrics.jsonl, so a resumed run comes to the same one. ``recovery.py`` acts on it.
"""

import math
from bisect import bisect_right
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from statistics import fmean, median_high
from typing import Any

Line = Mapping[str, Any]

PSNR_DROP = 4.0
"""Decibels below the best PSNR at which a VAE has collapsed. Ours: the healthy curves in
docs/results dip by up to 3.5 dB, when a new stage raises the learning rate again."""
LPIPS_RISE = 4.8
"""Decibels (a factor of three) above the best LPIPS at which a VAE has collapsed. Our choice."""
START_ALLOWANCE = 1.0
"""The extra PSNR drop allowed, in dB, if the best step had another objective: it is step 0, or it
came before the GAN, which trades PSNR for texture. Our choice."""
GREY_PSNR = 10.0
"""Roughly the PSNR of a VAE that outputs grey. Near it, a smaller drop counts as a collapse."""
UNTRAINED_PSNR, UNTRAINED_FLOW = 15.0, 1.8
"""Scores beyond which a network has learned next to nothing. A clip's mean colour nearly reaches
the first. A denoiser that outputs zero has a flow loss of 2, and one that only scales has 1.57."""
FLOW_RISE = 1.0
"""Decibels (26%) above the best flow loss at which a denoiser has collapsed. Ours: a trained one
that forgets everything loses only about 3 dB."""
TRAINING_MARGIN = 1.75
"""Our factor that widens the collapse limits for the training loss, which varies with the batch."""
SUDDEN = 0.6
"""A fall is sudden if this share of its limit is lost within about two validations. Ours."""
GAIN = 0.5
"""Decibels (11%) by which an error must fall to count as progress. Ours."""
WINDOW = 20
"""The fewest steps over which the training loss is averaged. It is also the number of first steps
in which the limits are doubled, because a new optimizer disturbs trained weights. Ours."""
LASTING = 3
"""Collapsed validations in a row after which a run is not expected to recover by itself. Ours."""
SHORT_RUN, LONG_RUN = 100, 1_000
"""Steps after the warm-up from which a run that has learned nothing is warned, and fails. Ours."""
DENOISER_EMA = 10_000.0
"""Steps by which a denoiser's validation lags, unless we are told: Latte's decay is 0.9999."""
CATCHING_UP = 3
"""After this many times its lag, an EMA shows 95% of a change."""
CONFIRMING = 0.25
"""The share of its limit by which a validation must worsen to confirm a jump in training. Ours."""
KL_COST = 10.0
"""The most decibels that a falling KL term explains if its earlier weight is unknown. Ours."""
PREDICTING = 0.8
"""The prediction ratio below which a VAE has clearly learned to predict. Ours."""
LARGE_LOGIT = 100.0
"""Attention logit above which a collapse is blamed on attention. Ours: bf16 steps are 0.5 there."""

LOWER_RATE = "a lower optimizer.lr"
DENOISER_KEYS = "denoiser.qk_norm=true (from scratch), engine.gradient_clipping=0.1"
DRIFT = "the decline was slow, so other data would not undo it"
UNCONFIRMED = "the validation does not confirm it yet"
RECONSTRUCTS = "it still reconstructs its clips"


@dataclass(frozen=True, kw_only=True)
class Verdict:
    """The collapse detector's assessment of a run at one validation."""

    healthy_step: int = 0
    """The latest validation that showed no sign of a sudden fall, to which the run may return."""
    best_step: int = 0
    since: int | None = None
    """The first validation of the present trouble; None if there is none."""
    lasts: bool = False
    """Whether a collapse is beyond doubt, and has lasted with little recovery."""
    is_clear: bool = False
    """Whether the evidence suffices to act at the last step, when there is no time to wait."""
    can_retry: bool = True
    """Whether other data might help. It does not after a slow decline, or a stall."""
    overfits: bool = False
    """Whether the validation is far worse than the best, while the training loss is better."""
    headline: str = "training has collapsed"
    finding: str = ""
    """A clause for messages that compares the degraded metric with its value at the best step."""
    doubt: str = ""
    """A clause that says why the run should go on in spite of the finding, if it should."""
    advice: str = ""
    """The likely cause and the keys to change, as a part of a sentence."""


@dataclass(frozen=True, kw_only=True)
class _Validation:
    step: int
    held_out: Line
    train: Line
    error: float
    """The held-out error in decibels."""
    lpips: float
    loss: float
    """The recent training loss in decibels."""
    ratio: float
    """The error of the prediction, relative to that of repeating the last observed frame."""


class _TrainingLoss:
    """The training loss of every log line, in decibels, and the lowest that it has sustained."""

    def __init__(self, start: int) -> None:
        self._start = start
        self._steps: list[int] = []
        self._values: list[float] = []
        self.first = self.lowest = math.nan
        self.lowest_step = start

    def add(self, step: int, loss: float) -> None:
        self._steps.append(step)
        self._values.append(loss)
        self.first = _decibels(self._values[0])
        # A window of easy clips must not set the standard, and a long run meets more of them.
        level = max(self.windows(step, 2 if len(self._steps) < 20 else 4))
        if step >= self._start + WINDOW and not level >= self.lowest:
            self.lowest, self.lowest_step = level, step

    def windows(self, until: int, count: int) -> list[float]:
        """The means of at most ``count`` windows up to a step, the latest first."""
        means: list[float] = []
        end = bisect_right(self._steps, until)
        while end and len(means) < count:
            begin = bisect_right(self._steps, self._steps[end - 1] - WINDOW)
            means.append(_decibels(fmean(self._values[begin:end])))
            end = begin
        return means or [math.nan]

    def rise(self, step: int) -> float:
        """Decibels above the lowest. One bad batch can spoil a window, so two must agree."""
        return min(self.windows(step, 2)) - self.lowest

    def noise(self, healthy_step: int) -> float:
        """Decibels by which the loss of a window may be higher by chance, as with small batches.

        Only rises between healthy lines count, since falls may be progress. Their mean is about
        half a standard deviation. Each is capped, so that one spike does not blind the detector.
        """
        end = bisect_right(self._steps, max(healthy_step, self.lowest_step))
        lines = [(self._steps[i], _decibels(self._values[i])) for i in range(end)[-100:]]
        rises = [
            min(3.0, max(0.0, loss - before)) * math.sqrt(min(1.0, (step - earlier) / WINDOW))
            for (earlier, before), (step, loss) in pairwise(lines)
        ]
        return 5 * fmean(rises) if rises else 0.0


class CollapseDetector:
    """Follows the lines of a run's log, and gives a verdict at each validation."""

    def __init__(
        self,
        *,
        gan_start: int | None = None,
        start: int = 0,
        warmup: int = 0,
        pretrained: bool = False,
        ema_steps: float | None = None,
        kl_weight_rose: bool | None = None,
        predicts: bool = True,
    ) -> None:
        """Begin with an empty log.

        Args:
            gan_start: the step from which a GAN may cost some PSNR.
            start: if positive, lines up to this step are ignored, since the run had other data.
            warmup: the steps in which a run is not expected to learn.
            pretrained: whether the run began with trained weights, which need not improve.
            ema_steps: the steps over which the validated weights are averaged, or 0 without an EMA.
                None assumes the paper's recipes, in which only the denoiser has one.
            kl_weight_rose: whether the KL term weighs more than it did when the initial weights
                were trained; None if that is unknown.
            predicts: whether training withholds frames. If not, the prediction is bound to fade.
        """
        self._ema_steps, self._kl_weight_rose, self._predicts = ema_steps, kl_weight_rose, predicts
        self._gan_start, self._start = gan_start, start
        self._warmup, self._pretrained = warmup, pretrained
        self._train: Line = {}
        self._loss = _TrainingLoss(start)
        self._seen: list[_Validation] = []
        self._only_improved = True
        # These are smoothed, so that no lucky validation sets a standard.
        self._recent: _Validation | None = None
        self._best: _Validation | None = None
        self._sharpest: _Validation | None = None
        self._most_predictive: _Validation | None = None
        self._before_fall: _Validation | None = None
        self._before_jump: _Validation | None = None
        self._severities: list[float] = []
        self._is_denoiser = False
        self.verdict = Verdict(healthy_step=start, best_step=start)
        self.alarm = ""
        """A finding if the training loss is far above its lowest at the latest log line."""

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
        """Judge the training loss of one log line."""
        loss = train.get("flow", train.get("mse"))
        if not isinstance(loss, float) or step <= self._start:
            return
        self._train, self._is_denoiser, self.alarm = train, "flow" in train, ""
        self._loss.add(step, loss)
        excess = self._loss.rise(step) - TRAINING_MARGIN * self._limit
        if excess > 0 and excess > self._noise:
            self.alarm = (
                f"training {'flow loss' if self._is_denoiser else 'MSE'} is {loss:.3g} at step "
                f"{step}, against {10 ** (self._loss.lowest / 10):.3g} at the best step, "
                f"{self._loss.lowest_step}"
            )

    def judge(self, step: int, held_out: Line) -> Verdict:
        """Check a validation for a collapse. ``held_out`` is empty without held-out clips."""
        if self._start and step <= self._start:
            return self.verdict
        self._is_denoiser = "flow" in held_out or "flow" in self._train
        now = _Validation(
            step=step,
            held_out=held_out,
            train=self._train,
            error=_error(held_out),
            lpips=_decibels(held_out["lpips"]) if held_out.get("lpips") else math.nan,
            loss=self._loss.windows(step, 1)[0],
            ratio=held_out.get("prediction_ratio", math.nan),
        )
        self._seen.append(now)
        verdict = self._verdict_on(now)
        if not self._before_fall and (stalled := self._stalled(now)):
            verdict = stalled
        if self._predicts and not verdict.finding:
            verdict = self._with_lost_prediction(verdict, now)
        self._remember(now)
        self.verdict = verdict
        return verdict

    def _verdict_on(self, now: _Validation) -> Verdict:
        best = self._best or now
        before = self._before_fall or self._before_jump or self._recent or now
        overfits = self._overfits(now, best)
        severity, finding = self._worst_sign(now, best, overfits=overfits)
        shown = self._held_out_fall(now, before)
        noise = 0.0 if self._before_jump else self._noise  # one easy window does not undo a jump
        jump = (now.loss - self._loss_before(before) - noise) / self._limit
        fall = _largest(shown, jump)
        # Until an EMA has caught up with such a jump, later validations are compared with this one.
        is_hidden = jump > SUDDEN and self._steps_after(before, now) < CATCHING_UP * self._lag
        self._before_jump = before if is_hidden else None
        is_unconfirmed = False
        if is_hidden and not finding:
            severity, finding = self._lasting_jump(now, before)
            is_unconfirmed = not shown > CONFIRMING
        # Weights that are halfway to a collapse are a poor place to return to.
        healthy_step = self.verdict.healthy_step if fall > 0.5 else now.step
        verdict = Verdict(healthy_step=healthy_step, best_step=best.step)
        if finding:
            # The first signs say most about the cause: later, everything is off.
            advice = self.verdict.advice if self._before_fall else self._advice(now, best)
            verdict = replace(
                verdict, since=self._since or now.step, finding=finding, advice=advice
            )
            if fall > SUDDEN and not is_unconfirmed:
                return self._after_fall(verdict, now, before, severity)
        self._before_fall, self._severities = None, []
        if not finding:
            if overfits and now.error - best.error > self._held_out_limit(best, now.step):
                return replace(verdict, overfits=True, finding=self._held_out_finding(now, best))
            return verdict
        if all(map(self._is_ruined, self._seen[-LASTING:])) and not self._is_ruined(best):
            return replace(verdict, lasts=True, can_retry=False)
        doubt = UNCONFIRMED if is_unconfirmed else self._gain(now, best) or DRIFT
        return replace(verdict, doubt=doubt)

    def _worst_sign(
        self, now: _Validation, best: _Validation, *, overfits: bool
    ) -> tuple[float, str]:
        """The first score that is beyond its limit, as a multiple of that limit and in words."""
        drop = (now.error - best.error) / self._held_out_limit(best, now.step)
        if drop > 1 and not overfits:
            return drop, self._held_out_finding(now, best)
        if self.alarm:
            return self._loss.rise(now.step) / (TRAINING_MARGIN * self._limit), self.alarm
        sharpest = self._sharpest or now
        if (blur := (now.lpips - sharpest.lpips) / LPIPS_RISE) > 1 and now.step >= WINDOW:
            return blur, (
                f"held-out LPIPS is {now.held_out['lpips']:.3g} at step {now.step}, against "
                f"{10 ** (sharpest.lpips / 10):.3g} at the best step, {sharpest.step}"
            )
        return 0.0, ""

    def _lasting_jump(self, now: _Validation, before: _Validation) -> tuple[float, str]:
        """Like ``_worst_sign``, for a denoiser's training loss that two validations found high."""
        if not self._is_denoiser or len(self._seen) < 2:
            return 0.0, ""
        earlier = self._loss_before(before)
        rise = min(*self._loss.windows(now.step, 4), self._seen[-2].loss) - earlier
        if not rise > max(FLOW_RISE, SUDDEN * FLOW_RISE + self._noise):
            return 0.0, ""
        return rise / FLOW_RISE, (
            f"training flow loss is {10 ** (now.loss / 10):.3g} at step {now.step}, against "
            f"{10 ** (earlier / 10):.3g} before it jumped, after step {before.step}"
        )

    def _held_out_fall(self, now: _Validation, before: _Validation) -> float:
        """The validation's largest loss since ``before``, less noise, as a share of its limit."""
        end = self._count_until(self.verdict.healthy_step)
        earlier = self._seen[max(end - 30, 0) : end]
        limit = self._held_out_limit(self._best or now, now.step)
        return _largest(
            (now.error - before.error - _scatter([one.error for one in earlier])) / limit,
            (now.lpips - before.lpips - _scatter([one.lpips for one in earlier])) / LPIPS_RISE,
        )

    def _loss_before(self, before: _Validation) -> float:
        # The loss may have been lower since that validation, and step 0 has none.
        return self._loss.lowest if self._loss.lowest_step > before.step else before.loss

    def _steps_after(self, before: _Validation, now: _Validation) -> int:
        """The fewest steps for which a change that ``before`` did not see can have lasted."""
        first = min(self._count_until(before.step), len(self._seen) - 1)
        return now.step - self._seen[first].step

    def _count_until(self, step: int) -> int:
        return bisect_right(self._seen, step, key=lambda one: one.step)

    def _after_fall(
        self, verdict: Verdict, now: _Validation, before: _Validation, severity: float
    ) -> Verdict:
        self._before_fall = before
        self._severities.append(severity)
        recent = self._severities[-LASTING:]
        if doubt := self._gain(now, before):
            if len(recent) == LASTING:  # later falls are measured from this new level
                self._before_fall, self._before_jump, self._severities = None, None, []
            return replace(verdict, doubt=doubt)
        is_recovering = severity == min(recent) and severity < 0.75 * recent[0]
        loss_agrees = now.loss - self._loss.lowest - self._noise > SUDDEN * self._limit
        is_repeated = len(recent) > 1 and not is_recovering
        return replace(
            verdict,
            lasts=len(recent) == LASTING and not is_recovering,
            is_clear=is_repeated or loss_agrees or severity > 2 or self._is_ruined(now),
        )

    def _gain(self, now: _Validation, before: _Validation) -> str:
        """What the run has gained for its worse score, as under a new objective; or nothing."""

        def has_fallen(name: str) -> bool:
            new, old = (one.held_out.get(name, math.nan) for one in (now, before))
            return bool(new < old * 10 ** (-GAIN / 10))

        if self._is_ruined(now):
            return ""
        is_start = before.step == 0
        learns = now.loss < (self._loss.first if is_start else before.loss) - GAIN
        since = min(one.step for one in self._seen[-2 * LASTING :])
        meets_gan = max(since, 1) <= (self._gan_start or 0) < now.step and math.isnan(now.lpips)
        may_pay_for_kl = self._kl_weight_rose
        if may_pay_for_kl is None:
            may_pay_for_kl = now.error < before.error + KL_COST
        # Random weights are no standard, and an EMA needs time to show a fall.
        is_telling = self._steps_after(before, now) >= self._lag and (
            self._pretrained or not is_start
        )
        is_steady = math.isfinite(now.error) and self._held_out_fall(now, before) < 0.5
        has_jumped = bool(self.alarm or self._before_jump)
        gains = {
            "a GAN trades PSNR for texture": meets_gan and now.error < before.error + 2 * PSNR_DROP,
            "the training loss has fallen": learns and not self._loss_has_risen(now),
            "the prediction has improved": has_fallen("prediction_ratio"),
            "LPIPS is no worse": now.lpips < before.lpips + GAIN and now.error > before.error,
            "PSNR is no worse": now.error < before.error + GAIN < math.inf
            and now.lpips > before.lpips + LPIPS_RISE / 2,
            "the KL term has fallen": is_start and has_fallen("kl") and may_pay_for_kl,
            "it still beats the PCA": is_start and -now.error > now.held_out.get("pca_psnr", 99),
            "the validation is no worse": has_jumped and is_telling and is_steady,
        }
        return next((gain for gain, holds in gains.items() if holds), "")

    def _is_ruined(self, one: _Validation) -> bool:
        """Whether the network is no better than an untrained one."""
        if self._is_denoiser:  # one that memorises has a high held-out loss too
            return one.loss > _decibels(UNTRAINED_FLOW)
        return -one.error < UNTRAINED_PSNR

    def _stalled(self, now: _Validation) -> Verdict | None:
        """The verdict on a run that still scores about as it did with random weights."""
        first, steps = self._seen[0], now.step - self._warmup
        if first.step or len(self._seen) <= LASTING or steps < SHORT_RUN:
            return None
        # An EMA lags behind, so the training loss must agree.
        loss, best = min(self._loss.windows(now.step, 2)), self._best or now
        if self._is_denoiser:
            is_poor = not self._pretrained and min(first.error, loss) > _decibels(UNTRAINED_FLOW)
            is_untrained = is_poor = is_poor and best.error > first.error - GAIN
        else:
            psnr = max(-best.error, -now.error, _decibels(4.0) - loss)
            below_pca = now.held_out.get("pca_psnr", math.nan) - psnr
            is_untrained = psnr < UNTRAINED_PSNR and not below_pca < PSNR_DROP
            is_poor = is_untrained or below_pca > 2 * PSNR_DROP
        halfway = self._seen[len(self._seen) // 2 - 1]
        improves = now.error < halfway.error - GAIN or now.loss < halfway.loss - GAIN
        if not is_poor or improves or math.isnan(now.error):
            return None
        fails = is_untrained and steps >= LONG_RUN
        return Verdict(
            since=self._since or now.step,
            healthy_step=self.verdict.healthy_step,
            lasts=fails,
            can_retry=False,
            headline="training has stalled",
            finding=f"{self._score(now)}, against {self._shown(first)} at step 0",
            doubt="" if fails else "it may yet begin to learn",
            advice=self._advice(now, first),
        )

    def _with_lost_prediction(self, verdict: Verdict, now: _Validation) -> Verdict:
        """Add a warning if the prediction has lost most of its lead over repeating a frame."""
        best, ratio = self._most_predictive, _typical([o.ratio for o in self._seen[-LASTING:]])
        if best is None or not min(ratio, now.ratio) > 1 - (1 - best.ratio) / 3:
            return verdict
        return replace(
            verdict,
            since=self.verdict.since or now.step,
            finding=f"the prediction has been lost: prediction_ratio is {now.ratio:.2f} at step "
            f"{now.step}, against {best.ratio:.2f} at the best step, {best.step}",
            doubt=RECONSTRUCTS,
            advice=f"try a higher objective.max_drop_ratio or {LOWER_RATE}",
        )

    def _remember(self, now: _Validation) -> None:
        last = self._seen[-LASTING:]
        self._only_improved &= len(last) == 1 or now.error < last[-2].error
        self._recent = replace(now, loss=_typical([one.loss for one in last]))
        if not self._only_improved:  # a score that has only ever improved is no luck
            error, lpips = _typical([o.error for o in last]), _typical([o.lpips for o in last])
            self._recent = replace(self._recent, error=error, lpips=lpips)
        if self._recent.error < (self._best.error if self._best else math.inf):
            self._best = self._recent
        if self._recent.lpips < (self._sharpest.lpips if self._sharpest else math.inf):
            self._sharpest = self._recent
        ratio = _typical([one.ratio for one in last])
        if ratio < (self._most_predictive.ratio if self._most_predictive else PREDICTING):
            self._most_predictive = replace(now, ratio=ratio)

    @property
    def _since(self) -> int | None:
        """The first validation of the present trouble, which a lost prediction does not begin."""
        return None if self.verdict.doubt == RECONSTRUCTS else self.verdict.since

    @property
    def _lag(self) -> float:
        return DENOISER_EMA * self._is_denoiser if self._ema_steps is None else self._ema_steps

    @property
    def _limit(self) -> float:
        return FLOW_RISE if self._is_denoiser else PSNR_DROP

    @property
    def _noise(self) -> float:
        return self._loss.noise(self.verdict.healthy_step)

    def _loss_has_risen(self, now: _Validation) -> bool:
        return self._loss.rise(now.step) > SUDDEN * self._limit + self._noise

    def _held_out_limit(self, best: _Validation, step: int) -> float:
        """Decibels by which the validation at ``step`` may be worse than the best."""
        if step < WINDOW:
            return 2 * self._limit
        if self._is_denoiser:
            return FLOW_RISE
        limit = min(PSNR_DROP, max(PSNR_DROP, -best.error - GREY_PSNR) / 2)
        meets_gan = self._gan_start is not None and best.step <= self._gan_start < step
        # The allowance does not help a run that has collapsed to count as recovered.
        return limit + START_ALLOWANCE * ((meets_gan or best.step == 0) and self._since is None)

    def _overfits(self, now: _Validation, best: _Validation) -> bool:
        """Whether progress on the training clips explains a worse validation."""
        # A denoiser that memorises its clips can get arbitrarily bad on others, but a VAE cannot.
        most = math.inf if self._is_denoiser else 2 * PSNR_DROP
        if not now.error - best.error < most or self._loss_has_risen(now):
            return False
        held_out = now.held_out.get("flow", now.held_out.get("mse", 0.0))
        has_gap = _decibels(held_out) - now.loss > self._limit
        if math.isnan(best.loss):  # step 0 has none, and the first line may be collapsed already
            return has_gap and now.loss < self._loss.first
        # A denoiser trains at other noise levels than it is validated at, so its gap says little.
        return now.loss < best.loss + self._noise and (has_gap or self._is_denoiser)

    def _shown(self, one: _Validation) -> str:
        if not math.isfinite(one.error):
            return "not finite"
        return f"{10 ** (one.error / 10):.3g}" if self._is_denoiser else f"{-one.error:.1f} dB"

    def _score(self, now: _Validation) -> str:
        name = "flow loss" if self._is_denoiser else "PSNR"
        return f"held-out {name} is {self._shown(now)} at step {now.step}"

    def _held_out_finding(self, now: _Validation, best: _Validation) -> str:
        return f"{self._score(now)}, against {self._shown(best)} at the best step, {best.step}"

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
    psnr = held_out.get("psnr_nontrivial", held_out.get("psnr", math.nan))
    return -float(psnr) if is_finite else math.inf


def _largest(*shares: float) -> float:
    """The largest of the known shares, or 0 if none is known."""
    return max((share for share in shares if not math.isnan(share)), default=0.0)


def _typical(errors: Sequence[float]) -> float:
    """The median of the known errors, or the worse of two."""
    return median_high([one for one in errors if not math.isnan(one)] or [math.nan])


def _scatter(errors: Sequence[float]) -> float:
    """About two standard deviations of a held-out score, from its rises; 0 if it has few values."""
    rises = [min(3.0, max(0.0, after - before)) for before, after in pairwise(errors)]
    return 4 * fmean(rises) if len(rises) > 2 * LASTING else 0.0


def _decibels(error: float) -> float:
    return 10 * math.log10(max(error, 1e-12)) if math.isfinite(error) else math.inf
