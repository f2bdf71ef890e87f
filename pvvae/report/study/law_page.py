"""The page of a study of joint laws: the answers, then each law's plots and tables."""

from collections.abc import Sequence
from dataclasses import asdict
from html import escape
from pathlib import Path
from typing import Any

from pvvae import formats
from pvvae.files import write_json, write_text
from pvvae.report.formats.html import html_table, printed
from pvvae.report.formats.markdown import code_block, markdown_escaped, markdown_table, paragraph
from pvvae.report.html_shell import Section, shell
from pvvae.report.study.data_files import without_nan
from pvvae.report.study.law_plots import law_plots
from pvvae.report.study.law_sizes import write_sizes
from pvvae.report.study.law_tables import law_grids, laws_csv
from pvvae.report.study.palette import added_style, plot_file
from pvvae.report.study.plots import Plot
from pvvae.study.answers.doubts import CANNOT_TELL
from pvvae.study.answers.law_analysis import LawAnalysis, analyse_law
from pvvae.study.answers.law_misfit import measured_falls
from pvvae.study.answers.law_sentences import law_sentences
from pvvae.study.answers.learning_rates import law_edge_warnings, short_sweep_warnings
from pvvae.study.cells import cells_of, standing
from pvvae.study.outcomes import Outcome, arm_name, plain_name
from pvvae.study.spec.law_study import LawStudy

ADVISED = "Train the advised size"
LEAD = (
    "Dots are runs, and lines are the law. Bands and brackets are 90% intervals, which take the "
    "law's form and the held-out clips as given. Hours are those of training steps, at the pace "
    "that was measured in these runs."
)


def write_law_page(
    study: LawStudy, outcomes: Sequence[Outcome], folder: Path, *, command: str = ""
) -> Path:
    """As ``write_study_page``, for a study with ``laws``."""
    laws = [analyse_law(study, design, outcomes) for design in study.designs]
    cells = cells_of(study, outcomes)
    unsound = [o for cell in cells for o in cell.outcomes.values() if o.failed or o.stale]
    notes = [f"{CANNOT_TELL}: {study.inconclusive.strip()}"] if study.inconclusive else []
    notes += [f"Warning: {line}" for line in short_sweep_warnings(study)]
    notes += [*law_edge_warnings(study, cells), standing(cells)]
    problems = [f"{arm_name(o.arm)}, seed {o.seed}: {o.failed or o.stale}" for o in unsound]
    plots = {law.design.name: law_plots(law) for law in laws}
    for plot in (plot for row in plots.values() for plot in row):
        write_text(folder / "plots" / f"{plot.name}.svg", plot_file(plot.svg))
    advised = write_sizes(study, laws, folder)
    plain = {"title": study.title, "command": command, "laws": [_plain(law) for law in laws]}
    write_json(folder / "study.json", without_nan(plain) | {"pipelines": advised} | formats.stamp())
    write_text(folder / "runs.csv", laws_csv(laws))
    write_text(folder / "study.md", _markdown(study, laws, [*notes, *problems], advised, command))
    train = "".join(f"<pre>{escape(line)}</pre>" for line in advised)
    again = f"<pre>{escape(command)}</pre>" if command else ""
    sections = [
        *(_section(law, plots[law.design.name]) for law in laws),
        Section(key="advised", head=ADVISED, body=train),
        Section(key="problems", head="Failed or stale", body=_list(problems) if problems else ""),
        Section(key="again", head="Make it again", body=again),
    ]
    colours = max(max(len(law.design.videos), len(law.design.models)) for law in laws)
    header = (
        f'{added_style(colours)}<div class="lead"><p>{printed(study.note)}</p></div>'
        + "".join(f'<p class="notice">{printed(note)}</p>' for note in notes[:-1])
        + f'<p class="caption">{printed(notes[-1])}</p>'
    )
    page = shell(sections, title=study.title, over="Study", heading=study.title, header=header)
    write_text(folder / "index.html", page)
    return folder / "index.html"


def _section(law: LawAnalysis, plots: Sequence[Plot]) -> Section:
    body = _list(law_sentences(law))
    if plots:
        figures = "".join(
            f'<figure class="plot"><figcaption>{escape(plot.title)}</figcaption>{plot.svg}</figure>'
            for plot in plots
        )
        body += (
            f'<div class="grid plots thirds">{figures}</div><p class="caption">{escape(LEAD)}</p>'
        )
    for grid in law_grids(law):
        body += f"<h3>{escape(grid.title)}</h3>{html_table(grid, look=['upright'])}"
    return Section(key=f"law-{plain_name(law.design.name)}", head=law.design.name, body=body)


def _list(sentences: Sequence[str]) -> str:
    items = "".join(f"<li>{printed(sentence)}</li>" for sentence in sentences)
    return f'<ul class="answers">{items}</ul>'


def _markdown(
    study: LawStudy,
    laws: Sequence[LawAnalysis],
    notes: Sequence[str],
    advised: Sequence[str],
    command: str,
) -> str:
    parts = [f"# {markdown_escaped(study.title)}", paragraph(study.note), *map(paragraph, notes)]
    for law in laws:
        answers = "\n".join(f"- {paragraph(sentence)}" for sentence in law_sentences(law))
        parts += [
            f"## {markdown_escaped(law.design.name)}",
            answers,
            *map(markdown_table, law_grids(law)),
        ]
    if advised:
        parts += [f"## {ADVISED}", code_block("\n".join(advised), "sh"), "## Make it again"]
    parts.append(code_block(command, "sh") if command else "")
    return "\n\n".join(part.strip("\n") for part in parts if part) + "\n"


def _plain(law: LawAnalysis) -> dict[str, Any]:
    return {
        "name": law.design.name,
        "sentences": law_sentences(law),
        "identified": law.identified,
        "units": None if law.fitted is None else law.fitted.law.largest,
        "values": {name: asdict(one) for name, one in law.values.items()},
        "falls": {name: asdict(one) for name, one in law.falls.items()},
        "measured_falls": measured_falls(law.sound),
        "misfit": law.misfit and asdict(law.misfit),
        "diverged": [asdict(one) for one in law.fitted.diverged] if law.fitted else [],
        "next_runs": law.next_runs and asdict(law.next_runs),
        "advice": [asdict(one) for one in law.advice],
        "forecast": None if law.forecast is None else asdict(law.forecast),
    }
