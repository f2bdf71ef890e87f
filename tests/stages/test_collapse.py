"""Real networks whose weights are wrecked in the middle of a run go back, and resume exactly."""

from pathlib import Path
from unittest import mock

import pytest

from pvvae.config import encode
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.pretrained.runs import vae_config
from pvvae.run.folder import is_finished, read_metrics
from pvvae.vae.trainer import VAETrainer
from tests.stages import worker
from tests.stages.curves import SHARDED, in_words
from tests.stages.equal_runs import assert_same
from tests.stages.short import run_stage
from tests.support.processes import run_group

COMMON = {"steps": 7, "loop.evaluate_every": 1, "loop.keep_last": 1, "engine.ema_decay": 0.1}
VAE = {
    "init": "box:vit",
    "backbone": encode(vae_config(Path("box:vit"))[0]),
    "data.buckets": [{"frames": 5, "height": 32, "width": 32, "batch": 1}],
    "held_out.frames": 5,
    "optimizer.lr": 1e-5,
    "discriminator": {"name": "patchgan3d", "channels": 8, "layers": 2},
    # The discriminator begins after the checkpoint, so a rollback must also empty its optimizer.
    "objective": {
        "weight_lpips": 0,
        "gan_start": 3,
        "discriminator_warmup": 0,
        "weight_lecam": 0.1,
    },
}
WORDS = {"predictive": in_words(COMMON | VAE), "latte": in_words(COMMON)}


def plant(patch, trainer):
    """Give step 3 a huge rate once. Kill a run called "cut" before and after its rollback."""
    start, step, killed = trainer.start, trainer.step, set()

    def started(self, number, *, rollbacks):
        self.attempt = rollbacks
        start(self, number, rollbacks=rollbacks)

    def stepped(self, number):
        place = (self.config.run, self.attempt, number)
        if place[0].endswith("cut") and place[1:] in ((0, 5), (1, 2)) and place not in killed:
            killed.add(place)
            raise worker.Killed
        if place[1:] != (0, 3):
            return step(self, number)
        with mock.patch.object(type(self.config.optimizer), "rate", return_value=0.3):
            return step(self, number)

    patch.setattr(trainer, "start", started)
    patch.setattr(trainer, "step", stepped)


def assert_recovered(runs: Path):
    (rollback,) = read_metrics(runs / "whole", "rollback")
    assert rollback["step"] == 2 and is_finished(runs / "whole")
    scores = [line["score"] for line in read_metrics(runs / "whole", "held_out")]
    assert scores[-1] > scores[0] - 0.1 * abs(scores[0])
    assert_same(runs / "cut", runs / "whole")


@pytest.mark.parametrize("stage", WORDS)
def test_a_collapse_is_rolled_back_exactly(stage, shards, whole, tmp_path, monkeypatch):
    plant(monkeypatch, DenoiserTrainer if stage == "latte" else VAETrainer)
    for _ in range(2):
        with pytest.raises(worker.Killed):
            run_stage(stage, shards, whole, f"run={tmp_path}/cut", *WORDS[stage])
    for name in ("cut", "whole"):
        run_stage(stage, shards, whole, f"run={tmp_path / name}", *WORDS[stage])
    assert_recovered(tmp_path)
    if stage == "latte":
        assert all(
            0 < x["attention_logit"] < 100 for x in read_metrics(tmp_path / "cut", "held_out")
        )


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_a_collapse_is_rolled_back_exactly_on_two_processes(shards, whole, tmp_path):
    cases = [(stage, zero) for stage in WORDS for zero in (2, 3)]
    (tmp_path / "extract_latents").symlink_to(whole / "extract_latents")
    jobs = [
        " ".join(
            [f"{stage}{zero}/{name}", stage, *WORDS[stage], f"engine.zero_stage={zero}", *SHARDED]
        )
        for stage, zero in cases
        for name in ("cut", "cut", "cut", "whole")
    ]
    run_group(["-m", "tests.stages.test_collapse", str(shards), str(tmp_path), *jobs], processes=2)
    for stage, zero in cases:
        assert_recovered(tmp_path / f"{stage}{zero}")


if __name__ == "__main__":
    plant(pytest.MonkeyPatch(), VAETrainer)
    plant(pytest.MonkeyPatch(), DenoiserTrainer)
    worker.main()
