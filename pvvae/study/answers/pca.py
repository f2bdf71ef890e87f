"""The PCA that stands beside a study's VAEs: its scores, and the rows that lose to it."""

from collections.abc import Sequence
from dataclasses import replace
from statistics import fmean

from pvvae.study.cells import Condition, listed
from pvvae.study.outcomes import Outcome
from pvvae.study.spec.entries import VIDEOS, Measure, MeasureEntry
from pvvae.study.spec.study import Study
from pvvae.study.wording import named

SCORES = ("psnr", "ssim", "lpips", "rfvd")
"""The scores of reconstructions, in the order in which papers print them."""


def pca_names(study: Study) -> dict[str, str]:
    """For each measure of reconstructions, the name under which outcomes have the PCA's score."""
    declared = {(m.stage, m.of, m.value): m.name for m in study.columns}
    return {
        m.name: declared.get((m.stage, m.of, f"pca_{m.value}"), f"{m.name}_pca")
        for m in study.columns
        if m.value in SCORES and m.of != "train"
    }


def implied_pca(study: Study) -> dict[str, MeasureEntry]:
    """Optional measures for those of the PCA's scores that the study does not declare."""
    return {
        pca: MeasureEntry(stage=m.stage, of=m.of, value=f"pca_{m.value}", label=pca, optional=True)
        for name, pca in pca_names(study).items()
        if pca not in study.measures and (m := study.measures[name])
    }


def pca_rows(study: Study, cells: Sequence[Condition]) -> list[Condition]:
    """The PCA as a row for each shape of latents and each subset, averaged over the runs' fits."""
    names, alike = pca_names(study), dict[tuple[str, str], list[Outcome]]()
    for outcome in (one for cell in cells for one in cell.sound):
        alike.setdefault((outcome.latent, outcome.arm.get(VIDEOS, "")), []).append(outcome)
    rows = []
    for (latent, subset), outcomes in alike.items():
        arm, seeds = {"": "PCA"} | ({VIDEOS: subset} if subset else {}), {}
        for seed in sorted({one.seed for one in outcomes}):
            own = [one.values for one in outcomes if one.seed == seed]
            found = {name: [one[pca] for one in own if pca in one] for name, pca in names.items()}
            if means := {name: fmean(values) for name, values in found.items() if values}:
                seeds[seed] = Outcome(arm=arm, seed=seed, values=means, latent=latent)
        rows += [replace(cells[0], arm=arm, seeds=tuple(seeds), outcomes=seeds)] * bool(seeds)
    return rows


def losing_sentence(study: Study, cells: Sequence[Condition]) -> str:
    """A sentence that names the rows whose mean is worse than their PCA's; empty without any."""
    names, losers = pca_names(study), dict[tuple[str, ...], list[str]]()
    # Each score counts once, and an evaluation's is preferred to that of a validation.
    paired = sorted((m for m in study.columns if m.name in names), key=lambda m: m.of is not None)
    for cell in cells:
        known = [m for m in paired if cell.values(m.name) and cell.values(names[m.name])]
        firsts = (next((m for m in known if m.value == value), None) for value in SCORES)
        if lost := tuple(m.label for m in firsts if m and _loses(cell, m, names[m.name])):
            losers.setdefault(lost, []).append(named(cell.name))
    clauses: list[str] = []
    for labels, rows in sorted(losers.items(), key=lambda item: -len(item[0])):
        who = "Every row" if len(rows) == len(cells) > 2 else listed(rows)
        verb = "lose" if len(rows) > 1 and who != "Every row" else "loses"
        pca = "it" if clauses else "a PCA with the same latents"
        clauses.append(f"{who} {verb} to {pca} in the {listed(labels)}")
    return f"{'; '.join(clauses)}." if clauses else ""


def _loses(cell: Condition, measure: Measure, pca: str) -> bool:
    own, theirs = (fmean(cell.values(name).values()) for name in (measure.name, pca))
    return own < theirs if measure.higher_is_better else own > theirs
