"""``videos=toy:balls`` at every size: its data, its keys, and what it refuses."""

from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from pvvae.data.clips import TrainingClips
from pvvae.data.shards.decoding import read_clip
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.pixels import to_uint8
from pvvae.errors import ConfigError
from pvvae.toy.tracking import ball_scores
from tests.launchers.recipe.conftest import configs_of, paper

BALLS = "videos=toy:balls"
DRAW = ["data", "shapes", "--out", "balls", "--balls", "--side", "32", "--held-out", "6"]


@pytest.mark.parametrize(
    ("network", "size", "side"),
    [
        *[("vit", "mini", 32), ("cnn", "mini", 32), ("cnn", "tiny", 64)],
        *[("vit", "small", 128), ("cnn", "base", 256), ("vit", "full", 512)],
    ],
)
def test_every_size_trains_on_lawful_clips_at_its_own_resolution(network, size, side):
    pipeline = paper(BALLS, f"size={size}", "prepare.clips=8", network=network)
    assert pipeline.commands[0].run() == 0
    configs, data = configs_of(pipeline), f"data/balls_17x{side}_clips8"
    assert configs["latte"].run == f"runs/{network}_{size}_balls/latte"
    early = configs["latte"].early
    assert early.num and early.real == f"{data}/held_out" and not early.fvd
    clips = TrainingClips(configs["predictive"].data, steps=2, seed=0)
    assert clips.index.sample(0).height == side
    for step in range(2):
        scores = ball_scores(to_uint8(clips.batch(step, 0).x[:1])[0])
        assert scores["path_error"] < 0.25 and scores["good_clips"]


def test_the_overfitting_test_draws_its_own_balls():
    pick = configs_of(paper(BALLS, "size=overfit"))["pick_clips"]
    assert pick.balls and pick.clips is None


def test_a_stored_folder_of_balls_gets_the_same_recipe():
    assert cli.main([*DRAW, "--clips", "6"]) == 0
    stored, named = (configs_of(paper(word, "size=mini")) for word in ("videos=balls", BALLS))
    assert stored["latte"].denoiser == named["latte"].denoiser
    assert stored["latte"].early.real == "balls/held_out"
    assert not stored["predictive"].data.camera_motion


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("videos=toy:ball", "no synthetic world 'toy:ball'; use toy:balls"),
        ("camera_motion=1", "would change the walls or the speeds"),
        ("data.min_scale=0.5", "would change the walls or the speeds"),
        ("frame_stride=2", "would change the walls or the speeds"),
        ("width=64", "64 x 32 would cut off walls"),
        ("prepare.fps=10", "takes only prepare.clips"),
        ("prepare.clips=many", "--clips"),
    ],
)
def test_what_would_change_the_world_is_refused(word, message):
    with pytest.raises(ConfigError, match=message):
        paper(BALLS, "size=mini", word)


def test_the_splits_share_no_clip_and_a_lost_shard_is_drawn_again(capsys):
    def clips():
        indexes = [ShardIndex.open(f"balls/{split}") for split in ("train", "held_out")]
        return np.stack([read_clip(index, i, frames=17) for index in indexes for i in range(6)])

    assert cli.main([*DRAW, "--clips", "6"]) == 0
    first = clips()
    assert len({clip.tobytes() for clip in first}) == 12
    Path("balls/train/balls.tar").unlink()
    assert cli.main([*DRAW, "--clips", "6"]) == 0
    assert cli.main([*DRAW, "--clips", "7"]) == 2
    assert "balls: holds other clips" in capsys.readouterr().err
    np.testing.assert_array_equal(clips(), first)
    assert cli.main(["data", "inspect", "balls"]) == 0
