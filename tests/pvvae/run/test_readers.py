"""Whatever two projects train, link, rerun and free, all that was not listed for deletion loads."""

import random
import re
from contextlib import chdir
from pathlib import Path

import pytest
import torch

from launchers import cli
from pvvae.denoiser.generator import open_generator
from pvvae.latents import StoredLatents
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import checkpoint_folders, read_config
from pvvae.run.inputs import changed_inputs
from pvvae.run.replaced import set_aside
from stages import program

CLIP = {"frames": 5, "height": 16, "width": 16}
TRAINING = {
    "steps": 2,
    "optimizer": {"lr": 1e-2, "warmup": 0, "schedule": "constant"},
    "engine": {"zero_stage": 0, "precision": "fp32"},
    "loop": {"log_every": 1, "checkpoint_every": 1},
}
BACKBONE = {"like": "box:balls", "width": 8, "heads": 1, "patch": [4, 8, 8], "latent_channels": 4}
DENOISER = {"like": "box:balls", "width": 8, "heads": 1, "depth": 2, "latent_channels": 4}


def run_stage(**plain):
    run, config = program.decode(plain, Path("stage.yaml"))
    run(config)


class Projects:
    """Two projects, whose actions take place in the working folder."""

    def __init__(self, root, shards, seed, capsys):
        self.root, self.clips, self.capsys = root, str(shards / "train"), capsys
        self.chance = random.Random(seed)

    def _fresh(self, kind):
        """A run's path and seed. As under --rerun, a run that is already there is moved aside."""
        run = Path(f"runs/{kind}{self.chance.randrange(2)}")
        if run.exists():
            set_aside(run)
        return {"run": str(run), "seed": self.chance.randrange(3)}

    def _any(self, pattern, folder=Path()):
        return self.chance.choice(sorted(folder.glob(pattern)) or [None])

    def train(self):
        data = {"train": self.clips, "slots": 1, "workers": 0, "buckets": [CLIP | {"batch": 1}]}
        backbone = BACKBONE | {"encoder_blocks": 1, "decoder_blocks": 1}
        keys = {"backbone": backbone, "objective": {"weight_lpips": 0}, "discriminator": None}
        run_stage(
            stage="predictive", data=data, held_out=CLIP, **keys, **TRAINING, **self._fresh("vae")
        )

    def train_longer(self):
        run = self._any("runs/vae?")
        if not run.is_symlink() and not (run / ".freed").exists():
            plain = read_config(run)
            run_stage(**plain | {"steps": plain["steps"] + 2})

    def link(self):
        other = next(one for one in self.root.iterdir() if one != Path.cwd())
        link, target = Path(f"runs/vae{self.chance.randrange(3)}"), self._any("runs/vae?", other)
        if not (link.exists() or target.is_symlink()):
            link.symlink_to(target)

    def extract(self):
        vae = self._any("runs/vae?")
        vae = self.chance.choice([vae, checkpoint_folders(vae / "checkpoints")[0]])
        keys = {"vae": str(vae), "train": self.clips, "num": 2, "workers": 0}
        run_stage(stage="extract_latents", **keys, **CLIP, **self._fresh("latents"))

    def denoise(self):
        latents = self._any("runs/latents?")
        if latents and Path(read_config(latents)["vae"]).exists() and not changed_inputs(latents):
            keys = {"latents": str(latents), "denoiser": DENOISER, "batch": 1}
            run_stage(stage="latte", slots=1, **keys, **TRAINING, **self._fresh("latte"))

    def free(self):
        before = self._folders("config.yaml") | self._folders("manifest.json")
        self.capsys.readouterr()
        assert cli.main(["status", "runs", "--unneeded", "--also=best", "--delete"]) == 0
        listed = [Path.cwd() / p for p in re.findall(r"B  (\S+)", self.capsys.readouterr().out)]
        for gone in (path for path in before if not path.exists()):
            assert any(map(gone.is_relative_to, listed)), gone
        for path in filter(Path.exists, listed):  # these have lost their optimizer's state
            (path.parents[1] / ".freed").touch()

    def _folders(self, name):
        return {path.parent for path in self.root.rglob(name) if path == path.resolve()}

    def assert_all_load(self):
        for run in self._folders("config.yaml"):
            if run.name.startswith("vae"):
                load_vae(run)
            elif run.name.startswith("latents"):
                latents = StoredLatents(run)
                assert latents.decode(torch.zeros(1, *latents.shape)).isfinite().all()
            else:
                generator = open_generator(run)
                assert generator.denoiser() and generator.vae()


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(seed, marks=pytest.mark.matrix) for seed in range(1, 8))]
)
def test_no_sequence_of_commands_loses_a_model_or_latents(seed, shards, group, tmp_path, capsys):
    projects, homes = Projects(tmp_path, shards, seed, capsys), [tmp_path / "a", tmp_path / "b"]
    for home in homes:
        home.mkdir()
        with chdir(home):
            projects.train()
    kinds = ("train", "train_longer", "link", "extract", "extract", "denoise", "free")
    actions = [(home, kind) for home in homes for kind in kinds] * 2
    projects.chance.shuffle(actions)
    for home, kind in [*actions, *((home, "free") for home in homes)]:
        with chdir(home):
            getattr(projects, kind)()
    projects.assert_all_load()


def test_an_export_that_latents_need_is_kept_once_when_it_is_overwritten(shards, tmp_path, group):
    words = ["vae", "--format", "pretrained", "--overwrite"]
    with chdir(tmp_path):
        assert cli.main(["export", "box:balls_plus", *words]) == 0
        clips = {"train": str(shards / "train"), "held_out": None, "num": 2, "workers": 0}
        run_stage(stage="extract_latents", run="runs/latents", vae="vae", **clips, **CLIP)
        assert [cli.main(["export", "box:vit", *words]) for _ in range(2)] == [0, 0]
        (kept,) = Path().glob("vae-replaced-*")
        stored = StoredLatents("runs/latents", vae=kept)
        assert stored.decode(torch.zeros(1, *stored.shape)).shape == (1, 3, 5, 16, 16)
