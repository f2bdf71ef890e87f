"""Draw the README's picture of the stored scaling run over data size.

Run: python -m tools.scaling_picture docs/results/forecast docs/pictures/scaling.png
"""

import argparse
from collections import defaultdict
from pathlib import Path
from statistics import fmean

import matplotlib as mpl
from matplotlib.figure import Figure

from pvvae.workflows.study.outcomes import read_outcomes

STEPS = 1000
"""The length of the longest runs that every size and share of the videos has."""


def draw(folder: Path, out: Path) -> None:
    """Plot each width's held-out error over the number of videos, beside the PCA's and step 0."""
    lines: dict[str, dict[float, list[float]]] = defaultdict(lambda: defaultdict(list))
    for one in read_outcomes(folder):
        if one.data["steps"] == STEPS:
            videos, width = one.data["videos"], one.arm["model"].split()[-1]
            lines["before training"][videos].append(one.curves["loss"][0][1])
            lines["PCA, a linear baseline"][videos].append(one.values["pca"])
            lines[f"Transformer of width {width}"][videos].append(one.values["loss"])
    styles = {"before training": "k:", "PCA, a linear baseline": "k--"}
    with mpl.rc_context({"font.size": 13}):
        figure = Figure(figsize=(5, 3.8), layout="constrained")
        axes = figure.subplots()
        for name in sorted(lines, key=lambda name: -fmean(lines[name][max(lines[name])])):
            counts = sorted(lines[name])
            means = [fmean(lines[name][count]) for count in counts]
            axes.loglog(counts, means, styles.get(name, "o-"), label=name)
        axes.minorticks_off()
        axes.set_xticks(counts, [f"{count:g}" for count in counts])
        axes.set_yticks(ticks := [0.02, 0.05, 0.1, 0.2, 0.4], [f"{tick:g}" for tick in ticks])
        axes.set(xlabel="Training videos", ylabel="Squared error on unseen video")
        axes.legend(loc="upper right", bbox_to_anchor=(1, 0.92), frameon=False, fontsize=12)
        figure.savefig(out, dpi=110)


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("study", type=Path, help="the folder of a study of the scaling law")
    parser.add_argument("out", type=Path, help="the PNG file to write")
    arguments = parser.parse_args()
    draw(arguments.study, arguments.out)
