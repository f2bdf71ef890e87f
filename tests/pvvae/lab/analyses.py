"""Pages of analyses and probes of untrained networks, by the commands that make them."""

from pathlib import Path

from launchers import cli
from pvvae.lab.scenes import SceneSettings, packaged_pictures
from pvvae.lab.scenes.shards import SceneSet, write_scenes
from tests.releases.outcomes import unpack_outcomes
from tests.support.small_box import small_box

SMALL = "--clips {test} --size 32x32 --frames 13 --num 4"
COMMANDS = {
    "latents": f"analyze latents {{box}}/vit {{box}}/vit_twin {{box}}/cnn {SMALL} --shown 2",
    "prediction": f"analyze prediction {{box}}/vit {{box}}/vit_twin {{box}}/cnn {SMALL} --shown 2 "
    "--observed 5 9",
    "flow": f"probe flow {{box}}/vit_latte {{box}}/vit --pixels --train {{train}} {SMALL} "
    "--block 1 2 --time 0.1 0.5 --seeds 2 --steps 2 --batch 2 --width 8",
    "tracers": f"probe tracers {{box}}/vit {{box}}/vit_twin {SMALL} --points 4",
    "predictors": "analyze predictors {results}/figure5b {results}/clips-table4",
}


def write_subjects(folder: Path) -> dict[str, Path]:
    """Networks, and scenes to learn from and to test on, by the names that commands give them."""
    settings = SceneSettings(height=32, width=32, frames=13, texel=4.0)
    results = unpack_outcomes(folder / "results", "figure5b", "clips-table4")
    where = {"box": small_box(folder / "box"), "results": results}
    for seed, name in enumerate(("train", "test")):
        where[name] = folder / name
        scenes = SceneSet(settings=settings, clips=5, seed=seed, shards=1)
        write_scenes(where[name], scenes, pictures=packaged_pictures())
    return where


def write_analysis(name: str, where: dict[str, Path], out: Path) -> Path:
    """The page that a command writes to ``out``."""
    assert cli.main([*COMMANDS[name].format(**where).split(), "--out", str(out)]) == 0
    return out / "index.html"
