"""The report's summary in sentences, every number computed from the runs."""

from collections.abc import Callable, Sequence
from html import escape

from pvvae.metrics.closing_line import LEAST_MOTION, verdict
from pvvae.metrics.results import FVD_FEATURES
from pvvae.report.runs.controls import control_verdicts
from pvvae.report.runs.run_records import RunGroup, RunRecord
from pvvae.report.tables.result_files import above_mean_frame, against_repeating
from pvvae.report.tables.scores import (
    GENERATION,
    REBUILDING,
    RECONSTRUCTION,
    TRAINING,
    Found,
    at,
    number,
)
from pvvae.run.scored import in_words, scored_on

FEW_CLIPS = 2048
"""The paper's number of clips for FVD (section 4.1); below it the page warns."""
HANDFUL = 64
"""Samples below which an FVD is noise: tables show it, the summary does not. Ours."""
MANY = 5
"""With this many groups or more, the summary names only the best; the table has all. Ours."""
TIE = 0.05
"""Relative difference in prediction error within which no winner is named. Ours."""


def results_of(group: RunGroup) -> Found:
    """A group's reconstruction, generation and speed results, by kind of output."""
    return {one: group.results(one) for one in (RECONSTRUCTION, GENERATION, REBUILDING, TRAINING)}


def headline_results(group: RunGroup) -> Found:
    """:func:`results_of`, without an evaluation of only a handful of generated clips."""
    found = dict(results_of(group))
    if found[GENERATION].get("counts", {}).get("samples", HANDFUL) < HANDFUL:
        found[GENERATION] = {}
    return found


def name(group: RunGroup) -> str:
    """A group's name in its colour."""
    return f'<b class="name b{group.colour}">{escape(group.name)}</b>'


def summary(groups: Sequence[RunGroup]) -> str:
    """The first paragraphs of the page."""
    everyone, groups = groups, [group for group in groups if not group.memorises]
    if len(groups) >= MANY:
        said = (_best(groups), _notes(groups, "psnr"), _scored(groups), _losses(groups))
        return f"<p>This report compares {len(groups)} networks. {' '.join(filter(None, said))}</p>"
    paragraphs = [
        [_trained(everyone)],
        [_validated(groups), _rebuilt(groups), _notes(groups, "psnr"), _scored(groups)],
        [_predicted(groups), _predicted_motion(groups)],
        [_generated(groups)],
        [_losses(groups)],
    ]
    return "\n".join(f"<p>{' '.join(filter(None, one))}</p>" for one in paragraphs if any(one))


def _best(groups: Sequence[RunGroup]) -> str:
    """Name the best group in PSNR, prediction and FVD, where several groups have that score."""
    scores: tuple[tuple[str, Callable[[Found], float | None], bool, str], ...] = (
        ("highest PSNR", lambda found: number(found, RECONSTRUCTION, "psnr"), True, "{:.2f} dB"),
        (
            "lowest prediction error relative to a frozen frame",
            against_repeating,
            False,
            "{:+z.1%}",
        ),
        (
            f"lowest {_fvd(groups)}",
            lambda found: number(found, GENERATION, "fvd"),
            False,
            "{:,.0f}",
        ),
    )
    sentences = []
    for words, read, higher, form in scores:
        found = [(value, g) for g in groups if (value := read(headline_results(g))) is not None]
        if len(found) > 1:
            value, group = (max if higher else min)(found, key=lambda each: each[0])
            text = form.format(value).replace("-", "−")
            sentences.append(f"{name(group)} has the {words} (<b>{text}</b>).")
    return " ".join(sentences)


def _trained(groups: Sequence[RunGroup]) -> str:
    vaes = [g for g in groups if any(r.output != "denoiser" for r in g.records)] or groups
    who = [_introduced(group) for group in vaes]
    phases = {
        "image_vae": "{} steps on images",
        "video_vae": "{} steps on video with future frames withheld",
        "decoder": "{} steps with a frozen encoder",
    }
    done = [text.format(s) for output, text in phases.items() if (s := _steps(groups, output))]
    kind = "is a video VAE" if len(vaes) == 1 else "are video VAEs"
    subject = "It was" if len(vaes) == 1 else "They were"
    data = f", using {_listed(folders)}" if (folders := _data(groups)) else ""
    trained = f" {subject} trained for {_listed(done)}{data}." if done else ""
    latte = _steps(groups, "denoiser")
    kinds = dict.fromkeys(r.network for g in groups for r in g.records if r.output == "denoiser")
    which = f" ({escape(named)})" if (named := ", ".join(filter(None, kinds))) else ""
    then = f" A denoiser{which} was then trained on the latents for {latte} steps." if latte else ""
    return f"{_listed(who)} {kind}.{trained}{then}"


def _introduced(group: RunGroup) -> str:
    """A VAE's name, with its network and its size."""
    size = number(results_of(group), RECONSTRUCTION, "parameters")
    facts = [escape(group.backbone)] if group.backbone not in ("", group.name) else []
    facts += [f"{size / 1e6:.2f} million parameters"] if size else []
    return f"{name(group)} ({', '.join(facts)})" if facts else name(group)


def _losses(groups: Sequence[RunGroup]) -> str:
    """Where a network loses to a baseline. The section of baselines has the other comparisons."""
    return against_controls(groups, only_losses=True)


def against_controls(groups: Sequence[RunGroup], *, only_losses: bool = False) -> str:
    """Sentences that compare each group's scores with those of its baselines."""
    return " ".join(
        f"{name(group)} {words}."
        for group in groups
        for words in control_verdicts(headline_results(group), only_losses=only_losses)
    )


def _validated(groups: Sequence[RunGroup]) -> str:
    """How a VAE without an evaluation compares with its baseline and its start in training."""
    sentences = []
    for group in groups:
        if number(results_of(group), RECONSTRUCTION, "psnr") is not None:
            continue
        record = group.holding("video_vae", "decoder", "image_vae")
        if record and (outcome := verdict(record.metrics)):
            stage = f"<code>{escape(record.stage)}</code>"
            sentences.append(f"In the stage {stage} of {name(group)}, the {outcome}.")
    return " ".join(sentences)


def _data(groups: Sequence[RunGroup]) -> list[str]:
    """What the VAEs were trained on, each folder once."""
    return list(dict.fromkeys(found for group in groups if (found := _folder(group))))


def _folder(group: RunGroup) -> str:
    """The data of a group's VAE, with its clips where they were counted; empty if it has none."""
    for vae in map(group.holding, ("video_vae", "decoder", "image_vae")):  # video before images
        train = (vae.config.get("data") or {}).get("train") if vae else None
        if train:
            clips = _counted(group.holding("latents"), str(train))
            return f"{clips}<code>{escape(str(train))}</code>"
    return ""


def _counted(latents: RunRecord | None, train: str) -> str:
    """``the 96 clips of``, if latents were made of this folder's clips, once each."""
    if latents is None or latents.config.get("train") != train:
        return ""
    if any(map(latents.config.get, ("flips", "crops", "num", "clip_step"))):
        return ""
    counts = [x["clips"] for x in latents.metrics if x.get("split") == "train" and "clips" in x]
    return f"the {counts[0]} clips of " if counts else ""


def _steps(groups: Sequence[RunGroup], output: str) -> str:
    """Steps that an output was trained for, as a range where the groups differ."""
    records = [record for group in groups if (record := group.holding(output))]
    steps = sorted({record.steps for record in records} - {0})
    return "" if not steps else "–".join(f"{s:,}" for s in dict.fromkeys((steps[0], steps[-1])))


def _rebuilt(groups: Sequence[RunGroup]) -> str:
    parts: list[str] = []
    gains = []
    for group in groups:
        results = results_of(group)
        psnr, gain = number(results, RECONSTRUCTION, "psnr"), above_mean_frame(results)
        if psnr is None:
            continue
        unit = "" if parts else "a PSNR of "
        parts.append(f"{name(group)} reaches {unit}<b>{psnr:.2f} dB</b>")
        if gain is not None:
            gains.append(f"{abs(gain):.2f} dB {'above' if gain >= 0 else 'below'}")
    if not parts:
        return ""
    clips = _first(groups, lambda g: g.results(RECONSTRUCTION).get("counts", {}).get("clips"))
    size = _first(groups, lambda g: g.results(RECONSTRUCTION).get("protocol", {}).get("size"))
    shape = f" of {_in_words(str(size))}" if size else ""
    above = f" That is {_listed(gains)} the PSNR of the training set’s mean frame." if gains else ""
    return f"On {clips} held-out clips{shape}, {_listed(parts)}.{above}"


def _notes(groups: Sequence[RunGroup], metric: str) -> str:
    """What each group's evaluation of reconstructions has noted about a metric."""
    notes = ((g, at(RECONSTRUCTION, "metrics", metric, "note")(results_of(g))) for g in groups)
    return " ".join(f"For {name(group)}, {escape(note)}." for group, note in notes if note)


def _in_words(size: str) -> str:
    """Spell out a clip size such as ``17x256x256`` (frames x height x width)."""
    match size.split("x"):
        case frames, height, width:
            return f"{frames} frames of {width} × {height} pixels"
        case _:
            return size


def _predicted(groups: Sequence[RunGroup]) -> str:
    parts: list[str] = []
    ratios: list[float] = []
    winners: list[RunGroup] = []
    for group in groups:
        ratio = against_repeating(results_of(group))
        if ratio is None:
            continue
        ratios.append(ratio)
        winners += [group] if ratio < -TIE else []
        amount = f"{abs(ratio):.1%} {'less' if ratio < 0 else 'more'} error"
        parts.append(f"{name(group)} has <b>{amount}</b>")
    if not parts:
        return ""
    if min(ratios) > TIE:
        verdict = "repetition is still better than prediction"
    elif not winners:
        verdict = "prediction is not clearly better than repetition"
    elif len(winners) == len(parts):
        verdict = "prediction beats repetition"
    else:
        verdict = f"prediction beats repetition for {_listed([name(g) for g in winners])} only"
    observed = _first(groups, lambda g: g.observed)
    frames = _first(groups, lambda g: len(g.results(RECONSTRUCTION)["curves"]["psnr"]))
    shown = f"When it predicts a clip from the first {observed} of its {frames} frames, "
    notes = _notes(groups, "predicted_mse")
    conclusion = f"Here, {verdict}. {notes}" if notes else f"At this size, {verdict}."
    return (
        f"{shown if observed else ''}{_listed(parts)} than a repetition of the last observed "
        f"frame. {conclusion}"
    )


def _predicted_motion(groups: Sequence[RunGroup]) -> str:
    """Describe how well each VAE predicts motion, since blurring alone also lowers the error."""
    positions, poor = [], []
    motions: dict[str, list[str]] = {}
    for group in groups:
        what = "the moving points' displacement"
        motion = number(results_of(group), RECONSTRUCTION, "predicted_displacement_explained")
        if motion is None:
            what = "the motion"
            motion = number(results_of(group), RECONSTRUCTION, "predicted_motion_explained")
        error = number(results_of(group), RECONSTRUCTION, "position_error")
        frozen = number(results_of(group), RECONSTRUCTION, "frozen_position_error")
        if error is not None and frozen:
            motion = 1 - error / frozen
            positions.append(f"<b>{error:.2f} pixels</b> for {name(group)}")
        elif motion is not None:
            amount = f"{motion:z.2f}".replace("-", "−")
            motions.setdefault(what, []).append(f"<b>{amount}</b> for {name(group)}")
        if motion is not None and motion < LEAST_MOTION:
            poor.append(name(group))
    sentences = []
    if positions:
        errors = (number(results_of(g), RECONSTRUCTION, "frozen_position_error") for g in groups)
        frozen_errors = list(dict.fromkeys(f"{one:.2f}" for one in errors if one))
        sentences.append(
            f"The error of the ball's predicted position is {_listed(positions)}, compared with "
            f"{_listed(frozen_errors)} for a frozen frame. Scores based on optical flow are left "
            "out, because it misses most of a ball's motion."
        )
    for what, amounts in motions.items():
        sentences.append(
            f"The share of {what} that is predicted is {_listed(amounts)}, where a frozen "
            "frame has 0 and a perfect prediction has 1."
        )
    if poor:
        verb = "predicts" if len(poor) == 1 else "predict"
        sentences.append(
            f"{_listed(poor)} therefore hardly {verb} motion, and a lower error may be due to "
            "blurring."
        )
    return " ".join(sentences)


def _generated(groups: Sequence[RunGroup]) -> str:
    groups = [group for group in groups if headline_results(group)[GENERATION]]
    parts = []
    for group in groups:
        fvd = number(headline_results(group), GENERATION, "fvd")
        if fvd is not None:
            parts.append(f"<b>{fvd:,.0f}</b> for {name(group)}")
    if not parts:
        return ""
    floor = _first(groups, lambda g: g.results(GENERATION).get("floor", {}).get("fvd"))
    beside = f" Between two halves of the real clips, it is {floor:,.0f}." if floor else ""
    return f"The {_fvd(groups)} is {_listed(parts)}.{beside}"


def _fvd(groups: Sequence[RunGroup]) -> str:
    """What the FVD of the samples is called, with their number if they are few."""
    clips = _first(groups, lambda g: g.results(GENERATION).get("counts", {}).get("samples"))
    is_few = isinstance(clips, int) and clips < FVD_FEATURES
    return f"FVD of {clips} samples" if is_few else "FVD of the samples"


def _scored(groups: Sequence[RunGroup]) -> str:
    """Which held-out videos the runs have scored."""
    records = (one for group in groups for one in group.records if not one.damage)
    scoring = (one for one in records if one.results or verdict(one.metrics))
    return in_words({name for one in scoring for name in scored_on(one.folder)})


def _first(
    groups: Sequence[RunGroup], read: Callable[[RunGroup], object]
) -> int | float | str | None:
    """The first number or string that ``read`` finds among the groups; None if there is none."""
    for group in groups:
        try:
            found = read(group)
        except KeyError:
            continue
        if isinstance(found, int | float | str):
            return found
    return None


def _listed(parts: Sequence[str]) -> str:
    """``a, b and c``."""
    return " and ".join([*([", ".join(parts[:-1])] if len(parts) > 1 else []), parts[-1]])
