import csv
import shutil
from pathlib import Path

import numpy as np
import pytest
from PIL import Image

from launchers import cli
from launchers.jobs.command import StageCommand
from pvvae.data.shards.index import ShardIndex
from tests.launchers.recipe.conftest import configs_of, paper, write_videos
from tests.support.processes import ROOT


def heights(config):
    return [bucket.height for bucket in config.data.buckets]


def test_both_networks_share_one_preparation_and_every_stage_reads_it():
    name = 'Ann\'s "best": #1'
    write_videos(name)
    cnn, vit = (paper(f"videos={name}", "size=tiny", network=one) for one in ("cnn", "vit"))
    assert cnn.commands[0] == vit.commands[0]
    assert not cnn.problems and not cnn.notes
    source, out = cnn.commands[0].words[2:4]
    configs = configs_of(cnn)
    assert source == name
    assert {
        *(configs[stage].data.train for stage in ("image_pretrain", "decoder_finetune")),
        *(configs["predictive"].data.train, configs["extract_latents"].train),
        configs["evaluate_generation"].real,
    } == {f"{out}/train"}
    assert configs["evaluate_reconstruction"].clips == f"{out}/held_out"


def test_a_prepared_folder_gives_the_same_stages_without_a_preparation():
    write_videos(size=(48, 80))
    before = paper("videos=videos", "size=tiny", "prepare.processes=1")
    assert cli.main(before.commands[0].words) == 0
    out = before.commands[0].words[3]
    assert set(ShardIndex.open(f"{out}/train").column("height")) == {32}
    assert configs_of(paper("videos=videos", "size=tiny")) == configs_of(before)
    for folder in (out, f"{out}/train"):
        after = paper(f"videos={folder}", "size=tiny")
        assert isinstance(after.commands[0], StageCommand)
        assert configs_of(after) == configs_of(before)


@pytest.mark.parametrize("size", [(90, 160), (160, 90)], ids=["landscape", "portrait"])
def test_a_resolution_that_the_videos_cannot_fill_is_dropped_with_one_line(size):
    write_videos(size=size)
    pipeline = paper("videos=videos", "size=small")
    configs, (note,) = configs_of(pipeline), pipeline.notes
    assert "96 x 96, 128 x 128 is dropped; clips are evaluated at 64 x 64" in note
    assert heights(configs["image_pretrain"]) == heights(configs["predictive"]) == [64]
    assert configs["predictive"].held_out.width == 64
    assert {config.height for config in configs.values() if hasattr(config, "height")} == {64}
    assert "--short-side 64 --no-enlarge" in " ".join(pipeline.commands[0].words)


def test_a_few_large_videos_do_not_get_a_resolution_to_themselves():
    write_videos(size=(64, 64))
    write_videos(size=(128, 128), count=1)
    assert heights(configs_of(paper("videos=videos", "size=small"))["predictive"]) == [64]


def test_other_images_have_their_own_preparation_and_resolutions():
    write_videos(size=(128, 128))
    Path("photos").mkdir()
    for number in range(4):
        Image.fromarray(np.full((100, 120, 3), number, np.uint8)).save(f"photos/{number}.png")
    pipeline = paper("videos=videos", "images=photos", "size=small")
    configs = configs_of(pipeline)
    assert configs["image_pretrain"].data.train == f"{pipeline.commands[1].words[3]}/train"
    assert heights(configs["image_pretrain"]) == [64, 96]
    assert heights(configs["predictive"]) == [64, 128]
    assert configs["extract_latents"].height == 128


def test_text_needs_captions_and_turns_mirroring_off():
    write_videos()
    words = ["videos=videos", "size=tiny", "text=true", "text.tokens=8"]
    assert "has no captions" in paper(*words).problems[0]
    Path("videos/64_0.txt").write_text("it moves left")
    pipeline = paper(*words)
    configs = configs_of(pipeline)
    assert not pipeline.problems and not configs["extract_latents"].flips
    latte = configs["latte"]
    assert (latte.text.model, latte.text.tokens) == ("google/flan-t5-small", 8)
    assert (latte.denoiser.text_width, latte.denoiser.num_classes) == (512, 0)


def test_options_of_the_preparation_choose_its_folder():
    write_videos()
    Path("list.csv").write_text("clip,kind\n" + "".join(f"64_{n}.mp4,a\n" for n in range(3)))
    words = ["videos=list.csv", "size=tiny", "prepare.files=videos"]
    one = paper(*words, "prepare.columns=file=clip label=kind")
    two = paper(*words, "prepare.columns=file=clip", "prepare.keep_cuts=true")
    assert not one.problems
    assert cli.parse(one.commands[0].words).columns == ["file=clip", "label=kind"]
    assert cli.parse(two.commands[0].words).drop_cuts is False
    assert one.commands[0].words[3] != two.commands[0].words[3]


@pytest.mark.parametrize(
    ("videos", "size", "message"),
    [
        ({"count": 0}, "tiny", "videos: videos: no such folder"),
        ({"frames": 9}, "tiny", "has no clip of 17 frames; 64_0.mp4 has 9 of the 17"),
        ({"count": 1}, "tiny", "has fewer than 3 clips"),
        ({}, "full", "96 x 64 pixels, but image_pretrain needs at least 256 x 256"),
        ({}, "base", "nothing is enlarged; use size=small"),
        ({"size": (24, 24)}, "tiny", "use larger videos"),
    ],
)
def test_videos_that_cannot_be_used_are_one_problem(videos, size, message):
    write_videos(**videos)
    (problem,) = paper("videos=videos", f"size={size}").problems
    assert message in problem


def test_a_shipped_table_of_videos_is_found_from_any_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    table = "configs/box/fruit/films.csv"
    with open(ROOT / table, newline="") as file:
        names = [row["file"] for row in csv.DictReader(file)]
    write_videos()
    for name in names:
        shutil.copy(next(Path("videos").rglob("*.mp4")), Path("videos", name))
    pipeline = paper(f"videos={table}", "prepare.files=videos", "size=tiny")
    assert pipeline.commands[0].words[2] == str(ROOT / table) and not pipeline.problems
