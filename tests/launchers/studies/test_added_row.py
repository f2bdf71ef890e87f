"""A user's plugin becomes one more row of a study, which follows the plugin's edits."""

import re
from pathlib import Path

import pytest

from arch import registry
from launchers import cli
from launchers.studies.request import read
from launchers.studies.resolver import Resolver
from pvvae.run.folder import read_metrics
from pvvae.study.cells import cells_of
from pvvae.study.outcomes import read_outcomes
from tests.launchers.studies.in_process import run_in_this_process
from tests.support.tiny import study_file

FILE = study_file("real_video.yaml")
PLUGIN = """
from dataclasses import dataclass

from arch.registry import register
from pvvae.vae.plugins import LatentMask, MaskingConfig


@register(MaskingConfig, "benchmark_row")
@dataclass(frozen=True, kw_only=True)
class Row(MaskingConfig):
    def draw(self, grid, draws):
        return LatentMask()
"""


def test_three_lines_add_a_row_and_leave_the_other_runs_as_they_are(tmp_path, monkeypatch):
    registry.discover()
    members = {family: dict(table) for family, table in registry._members.items()}
    monkeypatch.setattr(registry, "_members", members)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "data/mine/train").mkdir(parents=True)
    (tmp_path / "mine.py").write_text(PLUGIN)
    (tmp_path / "mine.yaml").write_text(
        f"extends: {FILE}\n"
        "plugins: [mine.py]\n"
        "factors: {latents: {Mine: {vae: {objective.masking: {name: benchmark_row}}}}}\n"
    )
    before, after = (
        read(path, [], seeds=[0, 1], only=None) for path in (FILE, tmp_path / "mine.yaml")
    )
    old, new = before.expansion.tasks, after.expansion.tasks
    added = [task for address, task in new.items() if address not in old]
    assert all(new[address].folder == task.folder for address, task in old.items())
    stages = ["vae", "decoder", "latents", "latte", "continued"]
    assert sorted(task.stage for task in added) == sorted(2 * stages)
    assert after.command(added[0]).sets["plugins"] == [str(tmp_path / "mine.py")]
    first = [cell.name for cell in after.expansion.cells[:3]]
    assert first == ["Reconstruction, seed 0", "Reconstruction, seed 1", "PV-VAE, seed 0"]


@pytest.mark.parametrize("name", ["prediction.yaml", "table4.yaml"])
def test_a_stage_that_only_reads_runs_starts_in_a_study_with_plugins(name, tmp_path, monkeypatch):
    registry.discover()
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    monkeypatch.chdir(tmp_path)
    Path("data/mine/train").mkdir(parents=True)
    Path("mine.py").write_text(PLUGIN)
    Path("mine.yaml").write_text(f"extends: {study_file(name)}\nplugins: [mine.py]\n")
    asked = read(tmp_path / "mine.yaml", [], seeds=[0], only=None)
    task = asked.expansion.cells[0].runs["latents"]
    asked.check_unchanged(task)
    assert asked.command(task).sets["plugins"] == []


@pytest.mark.usefixtures("group")
def test_a_study_of_an_earlier_release_keeps_its_runs_until_its_plugin_is_edited(
    ask, plain, path, tmp_path, monkeypatch, capsys
):
    registry.discover()
    monkeypatch.setattr(registry, "_members", {k: dict(v) for k, v in registry._members.items()})
    run_in_this_process(monkeypatch)
    (plugin := tmp_path / "mine.py").write_text(PLUGIN)
    plain["factors"]["objective"]["+ predictive"] = {
        "vae": {"objective.masking": {"name": "benchmark_row"}}
    }
    plain |= {"plugins": [str(plugin)], "seeds": [0], "claims": []}
    folder, words = Path(plain["folder"]), ["study", str(path), "--no-check"]
    with monkeypatch.context() as former:  # hashes left the code out
        former.setattr(Resolver, "code", lambda *_: [])
        begun = ask().whole.tasks
        assert cli.main(words) == 0
    for file in (*folder.glob("outcomes/*.json"), *folder.glob("runs/*/*/provenance.json")):
        file.write_text(re.sub(r'(?<="pvvae_version": ")[^"]+', "0.8.0", file.read_text()))
    assert ask().whole.tasks.keys() == begun.keys()

    plugin.write_text(PLUGIN + "\nEDITED = True\n")
    assert cli.main(words) == 2 and "mine.py has changed" in capsys.readouterr().err
    (folder / "journal.jsonl").unlink()  # the times of whole runs are unknown, as after a kill
    assert cli.main([*words, "--rerun"]) == 0
    asked = ask()
    assert [task.stage for key, task in asked.whole.tasks.items() if key not in begun] == ["vae"]
    for row in cells_of(asked.study, read_outcomes(folder)):
        (outcome,) = row.sound
        logs = [read_metrics(Path(run), "train") for run in outcome.runs.values()]
        every = logs[0][0]["step"]
        seconds = sum(every * line["times"]["seconds_per_step"] for log in logs for line in log)
        assert row.costs("seconds") == {0: pytest.approx(seconds)}
