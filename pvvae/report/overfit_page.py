"""The page of the overfitting test: the clips side by side, and each stage's scores."""

import math
from collections.abc import Sequence
from html import escape

from pvvae.evaluation.overfit.verdict import NEEDED, Output, first_loss, verdict
from pvvae.metrics.recall import Recall
from pvvae.report.html_shell import Section, shell
from pvvae.report.runs import player

SHOWN = {"decoder_finetune": "Reconstruction", "export": "Sample"}
STYLE = """<style>
header { padding: 2rem 0 0; } #clips { padding-top: 1rem; }
.triples { grid-template-columns: repeat(auto-fit, minmax(min(100%, 26rem), 1fr)); }
.triples .screens { grid-template-columns: repeat(3, minmax(0, 1fr)); gap: .4rem; }
.triples .card { padding: .7rem; margin: 0; } .triples .player { content-visibility: visible; }
.triples .caption { margin-top: .4rem; overflow-wrap: anywhere; }
.triples .film.real, #controls label:has(#real) { display: none !important; }
#stages th, #stages td { padding: .45rem .3rem; } #stages small { display: block; margin: 0; }
</style>"""
PURPOSE = (
    "These clips are <b>memorised on purpose</b>. The VAE and Latte started from random weights "
    "and saw nothing else, so this tests the chain from videos to an exported model, and says "
    "nothing about quality on other videos."
)


def overfit_page(outputs: Sequence[Output], controls: Sequence[Output]) -> str:
    """The whole page."""
    word, _, reason = verdict(outputs).partition(": ")
    sections = [
        Section(
            key="clips",
            head="Clips",
            lead="Each sample is made by the exported generator, from noise and the clip's class.",
            body=f'<div class="grid triples">{"".join(_cards(outputs))}</div>',
        ),
        Section(
            key="stages",
            head="Stages",
            lead="The share of the source that the worst clip explains: 1 is exact, and 0 is a "
            "plain colour, a grey copy or a frozen frame.",
            body=_table(outputs, controls),
        ),
    ]
    return shell(
        sections,
        title=f"overfitting test {word}",
        heading=f"The overfitting test {word}",
        header=f'{STYLE}<div class="lead"><p>Result: {escape(reason)}.</p><p>{PURPOSE}</p></div>',
        controls=player.controls(),
    )


def _cards(outputs: Sequence[Output]) -> list[str]:
    picked, lost, cards = outputs[0].picked, first_loss(outputs), []
    shown = [one for one in outputs if one.stage in SHOWN]
    if lost and lost.stage not in (*SHOWN, "image_pretrain"):
        shown.append(lost)
    for number, (name, origin) in enumerate(picked.origins.items()):
        source = player.Screen(head="Source", words=origin, clip=picked.frames[number])
        made = [
            player.Screen(head=SHOWN.get(one.stage, one.stage), words=one.what, clip=clip)
            for one in shown
            if (clip := dict(one.clips).get(name)) is not None
        ]
        films = player.player(f"clip{number}", source, made, observed=None, stills=())
        caption = f'<figcaption class="caption">{escape(f"{name}: {origin}")}</figcaption>'
        cards.append(f'<figure class="card">{films}{caption}</figure>')
    return cards


def _table(outputs: Sequence[Output], controls: Sequence[Output]) -> str:
    def row(one: Output, result: str) -> str:
        pairs = zip(one.worst or (), one.needed, strict=False)
        scores = [f"{score:z.2f}" if math.isfinite(least) else "" for score, least in pairs]
        cells = "".join(f"<td>{cell}</td>" for cell in (*(scores or [""] * len(NEEDED)), result))
        return f"<tr><th>{one.stage}<small>{escape(one.fault or one.what)}</small></th>{cells}</tr>"

    lost = first_loss(outputs)
    rows, miss = [], "not yet"
    for one in outputs:
        miss = "<b>lost</b>" if one is lost else miss
        rows.append(row(one, miss if one.loss else "kept"))
    rows += [row(one, "control") for one in controls]
    heads = "".join(
        f"<th>{kind.title()}<small>needs {least}</small></th>"
        for kind, least in zip(Recall._fields, NEEDED, strict=True)
    )
    return (
        f'<div class="wide"><table><thead><tr><th>Stage</th>{heads}<th>Clips</th></tr></thead>'
        f"<tbody>{''.join(rows)}</tbody></table></div>"
    )
