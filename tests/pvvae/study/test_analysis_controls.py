"""A study that declares no controls shows those that its runs measured."""

import json

import pytest

from pvvae.files import write_json
from pvvae.study.analysis import analyse, control_warnings
from pvvae.study.answers.doubts import step_zero
from pvvae.study.pages.tables import means_grid
from pvvae.study.runs.gathering import settle
from pvvae.study.runs.journal import Journal
from pvvae.study.spec.entries import MeasureEntry, StageEntry
from pvvae.study.spec.expansion import expand
from pvvae.study.spec.study import Study


def analysed(folder, *, of, untrained):
    """Two arms with a gFVD of 300; ``untrained`` is the control of arm b, or None for none."""
    study = Study(
        title="Toy",
        folder=str(folder),
        stages={"scored": StageEntry(config="scored.yaml")},
        factors={"arm": {"a": {}, "b": {"scored": {"key": 1}}}},
        measures={"gfvd": MeasureEntry(stage="scored", value="fvd", of=of, label="gFVD")},
        seeds=(0,),
    )
    cells = expand(study, study.seeds, lambda stage, sets: {"stage": stage, **sets}).cells
    for cell, control in zip(cells, (900, untrained), strict=True):
        run, values = cell.runs["scored"].folder, {"fvd": 300}
        lines = [{"step": 10, "kind": "held_out", "fvd": 300, "fvd_floor": 50}]
        if untrained is not None:
            values |= {"untrained_fvd": control, "reconstruction_fvd": 50}
            lines.insert(0, lines[0] | {"step": 0, "fvd": control})
        write_json(run / "results.json", {"metrics": {k: {"value": v} for k, v in values.items()}})
        write_json(run / "finished.json", {})
        (run / "metrics.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    return analyse(study, [settle(study, cell, Journal(folder)) for cell in cells])


@pytest.mark.parametrize("of", [None, "held_out"])
def test_step_0_is_a_row_and_an_arm_behind_it_is_named(of, tmp_path):
    analysis = analysed(tmp_path, of=of, untrained=250)
    grid = means_grid(analysis)
    headings = [entry.text.removesuffix(" ↓") for entry in grid.head.entries[1:]]
    assert headings == ["gFVD"]
    assert grid.remarks[-1] == "In every row, the gFVD of reconstructions is 50.0."
    assert [[entry.text for entry in line.entries] for line in grid.lines] == [
        ["a", "300.0"],
        ["b", "300.0"],
        ["At step 0", "250 to 900"],
    ]
    assert analysis.opening == [
        "This study cannot tell: the gFVD is not clearly better than at step 0 for b."
    ]


@pytest.mark.parametrize("of", [None, "held_out"])
def test_runs_without_controls_get_a_warning_and_no_empty_columns(of, tmp_path):
    analysis = analysed(tmp_path, of=of, untrained=None)
    assert len(means_grid(analysis).head.entries) == 2
    (warning,) = control_warnings(analysis)
    assert "has no untrained denoiser" in warning


@pytest.mark.parametrize(("value", "pretrained"), [("psnr", 9), ("pca_psnr", 19)])
def test_step_0_of_a_pretrained_vae_but_not_of_its_pca_is_the_random_start(
    value, pretrained, tmp_path
):
    study = Study(
        title="Toy",
        folder=str(tmp_path),
        stages={
            "images": StageEntry(config="images.yaml"),
            "vae": StageEntry(config="vae.yaml", set={"init": "$images"}),
        },
        factors={"arm": {"pretrained": {}, "plain": {"vae": {"init": None}}}},
        measures={"psnr": MeasureEntry(stage="vae", value=value, of="held_out")},
        seeds=(0,),
    )
    cells = expand(study, study.seeds, lambda stage, sets: {"stage": stage, **sets}).cells
    for cell, start in zip(cells, (19, 10), strict=True):
        for stage, task in cell.runs.items():
            curve = (9, 20) if stage == "images" else (start, 18)
            lines = ({"step": i, "kind": "held_out", value: v} for i, v in enumerate(curve))
            write_json(task.folder / "finished.json", {})
            (task.folder / "metrics.jsonl").write_text("".join(f"{json.dumps(x)}\n" for x in lines))
    analysis = analyse(study, [settle(study, cell, Journal(tmp_path)) for cell in cells])
    starts = [step_zero(cell, study.columns[0]) for cell in analysis.cells]
    assert starts == [{0: pretrained}, {0: 10}]
    assert value == "pca_psnr" or not analysis.withheld
