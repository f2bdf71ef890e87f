"""A user's plugin becomes one more row of the benchmark."""

from arch import registry
from launchers.studies.request import read
from tests.support.tiny import CONFIGS

FILE = CONFIGS / "studies/real_video.yaml"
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
