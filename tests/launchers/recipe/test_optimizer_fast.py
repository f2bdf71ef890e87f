import pytest

from launchers.slurm import batches
from launchers.studies.request import read
from pvvae import config as codec
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from tests.launchers.recipe.conftest import changed, configs_of, paper

PIXELS = {"objective.lpips_precision", "data.resize"}


def clips(config):
    return [config.data.slots * bucket.batch for bucket in config.data.buckets]


def test_fast_keeps_steps_and_clips_and_the_study_compares_what_it_changes():
    usual = configs_of(paper("size=full", "folder=runs/cnn_full_fast"))
    fast = configs_of(paper("recipe=fast"))
    found = {name: changed(codec.encode(usual[name]), codec.encode(fast[name])) for name in fast}
    assert {name: keys for name, keys in found.items() if keys} == {
        "image_pretrain": PIXELS | {"data.slots", "data.buckets"},
        "predictive": PIXELS | {"objective.lpips_frames"},
        "decoder_finetune": PIXELS | {"objective.lpips_frames"},
        "latte": {"slots"},
    }
    assert clips(fast["image_pretrain"]) == clips(usual["image_pretrain"])
    cells = read(
        SHIPPED_CONFIGS / "studies/fast_recipe.yaml", [], seeds=[0], only=None
    ).expansion.cells
    for name in ("images", "vae", "decoder"):
        one, other = (cell.runs[name].plain for cell in cells)
        assert changed(one, other) == found[one["stage"]]


def test_stages_with_short_steps_ask_for_fewer_gpus():
    def gpus(*words):
        jobs = [b for b in batches.plan(paper("recipe=fast", *words)) if b.records[0].get("steps")]
        assert "most_gpus" not in str(batches.options(jobs[0].slurm))
        return [job.slurm["nodes"] * job.slurm["gpus-per-node"] for job in jobs]

    assert gpus() == [8, 16, 16, 4]
    assert gpus("slurm.nodes=4", "slurm.gpus-per-node=4", "slurm.most_gpus.latte=2") == [
        8,
        16,
        16,
        2,
    ]
    with pytest.raises(ConfigError, match=r"slurm\.most_gpus: takes a number"):
        gpus("slurm.most_gpus.late=2")


def test_the_users_keys_decide_the_clips_of_a_step():
    buckets = "images.data.buckets=[{frames: 1, height: 64, width: 64, batch: 3}]"
    configs = configs_of(paper("recipe=fast", buckets, "objective.lpips_frames=8"))
    assert clips(configs["image_pretrain"]) == [16 * 3]
    assert configs["predictive"].objective.lpips_frames == 8
    with pytest.raises(ConfigError, match="recipe: must be paper, fast or learnable, got 'quick'"):
        paper("recipe=quick")
