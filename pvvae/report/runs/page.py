"""The report's page: one file without external resources."""

from collections.abc import Sequence
from html import escape
from pathlib import Path

from pvvae.artefacts.page_section import LEAD as LEVELS
from pvvae.files import write_text
from pvvae.metrics import score_catalog
from pvvae.metrics.still_samples import stillness
from pvvae.pages.film import controls
from pvvae.pages.html_shell import Section, shell
from pvvae.report.runs import generated, measurements, provenance
from pvvae.report.runs import sections as clips
from pvvae.report.runs.run_records import RunGroup, find_groups
from pvvae.report.runs.sections import before_and_after, teacher_and_student
from pvvae.report.runs.summary import headline_results, name, summary
from pvvae.report.tables.result_files import SCORES
from pvvae.report.tables.scores import GENERATION, Found, Score

FILTER = (
    '<label class="search" hidden>Filter runs by name'
    '<input id="filter" type="search" placeholder="all names"></label>'
)
HEADLINES = (
    score_catalog.SCORES["psnr"].label,
    score_catalog.SCORES["psnr_nontrivial"].label,
    score_catalog.DERIVED["against_repeating"].label,
    score_catalog.SCORES["fvd"].label,
)
"""Scores that stand at the top."""


def build_report(runs: Path, out: Path) -> Path:
    """Write OUT/index.html about every run below ``runs``, finished or not; its path.

    The same runs give the same page, byte for byte, but for elements of class ``time``.

    Raises:
        ConfigError: if ``runs`` holds no run folder.
    """
    path = out / "index.html"
    write_text(path, report_page(runs))
    return path


def report_page(runs: Path) -> str:
    """The page as HTML, which holds all that it shows.

    Raises:
        ConfigError: if ``runs`` holds no run folder.
    """
    groups, title = find_groups(runs), runs.resolve().name
    scored = [group for group in groups if not group.memorises]
    leading, further = generated.samples(groups)
    predictions = Section(
        key="predictions",
        head="Predicted futures",
        lead="The encoder sees the first frames of a held-out clip, and the decoder produces the "
        f"whole clip. Amber marks the frames that it had to predict.{_synthetic_motion(groups)}",
        body=clips.predictions(scored),
    )
    # Camera motion is added so that a small VAE learns to predict, which is then a main result.
    is_early = any(group.has_synthetic_motion for group in groups)
    sections = [
        Section(key="samples", head="Generated videos", body=leading),
        Section(
            key="paths",
            head="Paths of the balls",
            lead="These are the first samples. The ball's tracked path is white, and the nearest "
            "physically valid path is amber. The scenes are synthetic, so the results may not "
            "carry over to real video.",
            body=generated.ball_paths(groups),
        ),
        Section(
            key="continued",
            head="Continued videos",
            lead="The denoiser continues held-out clips. An amber bar marks the generated frames.",
            body=generated.continuations(groups),
        ),
        *([predictions] if is_early else []),
        Section(
            key="baselines",
            head="Baselines",
            lead="Step 0 is the same network before its first update. The PCA of patches has the "
            "same latent shape as the VAE, and needs no training. The reconstructions are what a "
            "perfect denoiser would generate. The best value in each column is bold.",
            body=measurements.control_tables(scored),
        ),
        Section(
            key="distillation",
            head="Teacher and student",
            lead="Both decoders are given the teacher's latents of held-out clips.",
            body=teacher_and_student(groups),
        ),
        Section(
            key="progress",
            head="Before and after",
            lead="Each held-out clip is reconstructed by a PCA of patches with the same latent "
            "shape, and by the VAE before and after its training on video.",
            body=before_and_after(scored),
        ),
        *([] if is_early else [predictions]),
        Section(
            key="reconstructions",
            head="Reconstructions",
            lead="The encoder sees all frames of these held-out clips.",
            body=clips.reconstructions(scored),
        ),
        Section(
            key="artefacts", head="Artefacts", lead=LEVELS, body=measurements.artefacts(scored)
        ),
        Section(key="further-samples", head="Samples of other runs", body=further),
        Section(
            key="comparison",
            head="Comparison",
            body=_headlines(scored) + measurements.comparison_table(scored),
        ),
        Section(
            key="paper",
            head="The paper's tables",
            lead="These are the paper's Tables 1 and 2 for the runs on this page. The paper's own "
            "figures are grey.",
            body=measurements.paper_tables(scored),
        ),
        Section(key="curves", head="Curves", body=clips.plots(groups)),
        Section(key="runs", head="Runs", body=_colophon(groups)),
    ]
    return shell(
        sections,
        title=title,
        over=title,
        heading="Video generation with predictive latents",
        header=f"{_overfitting(groups)}{_still_samples(scored)}"
        f'<div class="lead" id="summary">{summary(groups)}</div>{provenance.incomplete(groups)}'
        f"{FILTER if len(groups) > 1 else ''}",
        controls=controls(),
    )


def _overfitting(groups: Sequence[RunGroup]) -> str:
    """A notice that keeps readers from judging an overfitting test by its held-out scores."""
    tests = [name(group) for group in groups if group.memorises]
    if not tests:
        return ""
    return (
        f'<p class="notice"><b>Overfitting test:</b> {", ".join(tests)}. These networks memorise a '
        "few clips on purpose, so scores on held-out clips are left out. The test's verdict is on "
        "a page of its own, in the folder of its last stage.</p>"
    )


def _still_samples(groups: Sequence[RunGroup]) -> str:
    """A notice for each generator whose samples hardly move, from its first such evaluation."""
    notices = []
    for group in groups:
        evaluations = (record.results for record in group.records if record.output == GENERATION)
        if finding := next(filter(None, map(stillness, evaluations)), ""):
            whose = f"{name(group)}: " if len(groups) > 1 else ""
            notices.append(
                f'<p class="notice" data-run="{escape(group.name)}">{whose}'
                f"{escape(finding, quote=False)}</p>"
            )
    return "".join(notices)


def _synthetic_motion(groups: Sequence[RunGroup]) -> str:
    names = [group.name for group in groups if group.has_synthetic_motion]
    if not names:
        return ""
    whose = "" if len(names) == len(groups) else f" of {', '.join(names)}"
    return f" The camera motion{whose} is synthetic: a crop pans and zooms over the real video."


def _headlines(groups: Sequence[RunGroup]) -> str:
    chosen = [score for title in HEADLINES for score in SCORES if score.title == title]
    cards = []
    for group in groups:
        tiles = "".join(_tile(score, headline_results(group)) for score in chosen)
        if tiles:
            cards.append(
                f'<div class="headline c{group.colour}" data-run="{escape(group.name)}">'
                f"<h3>{name(group)}</h3>{tiles}</div>"
            )
    return f'<div class="grid headlines">{"".join(cards)}</div>' if cards else ""


def _tile(score: Score, found: Found) -> str:
    text = score.text(found).replace("-", "−")
    if not text:
        return ""
    beside = score.beside(found)
    words = {"Prediction against repeating": "Prediction error relative to a frozen frame"}
    small = f"<small>{escape(beside)}</small>" if beside else ""
    return (
        f'<div class="tile"><b>{text}<i>{escape(score.unit)}</i></b>'
        f"<span>{escape(words.get(score.title, score.title))} {score.arrow}</span>{small}</div>"
    )


def _colophon(groups: Sequence[RunGroup]) -> str:
    return (
        f"{provenance.states(groups)}<h3>Configuration and commands</h3>"
        f"{provenance.configurations(groups)}<h3>Versions</h3>{provenance.versions(groups)}"
    )
