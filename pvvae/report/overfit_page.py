"""The page of the overfitting test: the clips side by side, and each stage's scores."""

import math
from collections.abc import Sequence
from html import escape

from pvvae.evaluate.overfit.verdict import (
    NEEDED,
    Output,
    first_frames,
    first_loss,
    first_miss,
    last_vae,
    rounded_down,
    verdict,
)
from pvvae.metrics.recall import Recall
from pvvae.pages import film
from pvvae.pages.html_shell import Section, shell, wide_table

STYLE = """<style>
header { padding: 2rem 0 0; } #clips { padding-top: 1rem; }
.memorised { grid-template-columns: repeat(auto-fit, minmax(min(100%, 26rem), 1fr)); }
.memorised .screens { grid-template-columns: none; grid-auto-flow: column;
  grid-auto-columns: minmax(0, 1fr); gap: .4rem; }
.memorised .card { padding: .7rem; margin: 0; } .memorised .player { content-visibility: visible; }
.memorised .caption { margin-top: .4rem; overflow-wrap: anywhere; }
.memorised .film.real, #controls label:has(#real) { display: none !important; }
#stages th, #stages td { padding: .45rem .3rem; } #stages small { display: block; margin: 0; }
@media (max-width: 30rem) {
  .memorised .head { font-size: .62rem; } #stages table { font-size: .75rem; }
}
</style>"""
PURPOSE = (
    "These clips are <b>memorised on purpose</b>. The VAE and Latte started from random weights "
    "and saw nothing else. The test checks every stage from the videos to an exported model, but "
    "says nothing about the quality on other videos."
)


def overfit_page(
    outputs: Sequence[Output], controls: Sequence[Output], *, packaged: bool = False
) -> str:
    """The HTML page of the overfitting test; ``packaged`` is passed on to ``verdict``."""
    word, _, reason = verdict(outputs, packaged=packaged).partition(": ")
    predictions = "".join(
        f"The VAE predicts each clip from {first_frames(one.observed)} alone. "
        for one in outputs
        if one.observed
    )
    sections = [
        Section(
            key="clips",
            head="Clips",
            lead=f"{predictions}Each sample is made by the exported generator, from noise and the "
            "clip's class.",
            body=f'<div class="grid memorised">{"".join(_cards(outputs))}</div>',
        ),
        Section(
            key="stages",
            head="Stages",
            lead="Each score is the share of the source that is reproduced in the worst clip. An "
            "exact copy scores 1. A plain colour scores 0 for the picture, a grey copy scores 0 "
            "for colour, and a frozen frame scores 0 for motion.",
            body=_table(outputs, controls),
        ),
    ]
    return shell(
        sections,
        title=f"overfitting test {word}",
        heading=f"The overfitting test {word}",
        header=f'{STYLE}<div class="lead"><p>Result: {escape(reason)}.</p><p>{PURPOSE}</p></div>',
        controls=film.controls(),
    )


def _cards(outputs: Sequence[Output]) -> list[str]:
    picked, lost, cards = outputs[0].picked, first_loss(outputs), []
    prediction = next((one for one in outputs if one.observed is not None), None)
    shown = {"Reconstruction": last_vae(outputs), "Prediction": prediction, "Sample": outputs[-1]}
    if lost and not any(one is lost for one in shown.values()):
        shown[lost.name] = lost
    for number, (name, origin) in enumerate(picked.origins.items()):
        source = film.Screen(head="Source", words=origin, clip=picked.frames[number])
        made = [
            film.Screen(head=head, words=one.what, clip=clip)
            for head, one in shown.items()
            if one and (clip := dict(one.clips).get(name)) is not None
            if len(clip) > 1  # single frames are not played
        ]
        films = film.player(f"clip{number}", source, made, observed=None, stills=())
        caption = f'<figcaption class="caption">{escape(f"{name}: {origin}")}</figcaption>'
        cards.append(f'<figure class="card">{films}{caption}</figure>')
    return cards


def _table(outputs: Sequence[Output], controls: Sequence[Output]) -> str:
    def score(value: float, least: float, usual: float) -> str:
        needs = "" if least == usual else f"<small>needs {least}</small>"
        return f"{rounded_down(value)}{needs}" if math.isfinite(least) else ""

    def row(one: Output, result: str) -> str:
        scores = (
            list(map(score, one.worst, one.needed, NEEDED, strict=True)) if one.worst else [""] * 3
        )
        cells = "".join(f"<td>{cell}</td>" for cell in (*scores, result))
        about = escape(one.fault or one.untested or one.what)
        return f"<tr><th>{one.stage}<small>{about}</small></th>{cells}</tr>"

    lost, missed = first_loss(outputs), first_miss(outputs)
    rows, miss = [], "not yet" if missed is None else "too low"
    for one in outputs:
        miss = "<b>lost</b>" if one is lost else miss
        rows.append(row(one, miss if one.loss else "not tested" if one.untested else "kept"))
    rows += [row(one, "control") for one in controls]
    heads = "".join(
        f"<th>{kind.title()}<small>needs {least}</small></th>"
        for kind, least in zip(Recall._fields, NEEDED, strict=True)
    )
    return wide_table(f"<th>Stage</th>{heads}<th>Clips</th>", rows)
