"""The paper's studies on other videos and at other sizes."""

import shutil
from pathlib import Path

import pytest

from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from launchers.recipe.sizes import LADDER
from launchers.studies import resolver
from launchers.studies.request import read
from pvvae.denoiser import latent_shape
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.study.outcomes import Outcome, write_outcome
from stages import program
from tests.launchers.studies.shipped import cells
from tests.launchers.studies.waves import write_waves
from tests.support.tiny import CONFIGS

NAMES = [
    path.stem
    for path in sorted((CONFIGS / "studies").glob("*.yaml"))
    if "\nextends: base.yaml\n" in path.read_text()
]


@pytest.fixture(scope="module")
def waves(tmp_path_factory):
    """Twenty videos of 33 frames with captions, prepared by no one."""
    folder = tmp_path_factory.mktemp("waves")
    write_waves(folder, count=1, side=64, frames=33)
    for number in range(20):
        (folder / f"v{number}.mp4").write_bytes((folder / "0.mp4").read_bytes())
        (folder / f"v{number}.txt").write_text("waves")
    (folder / "0.mp4").unlink()
    return folder


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(latent_shape, "encoder_size", lambda model: (512, 0))


@pytest.fixture
def ask(waves):
    def give(name, *words):
        words = [f"videos={waves}", "size=tiny", *words]
        return read(CONFIGS / f"studies/{name}.yaml", words, seeds=[0], only=None)

    return give


@pytest.mark.matrix
@pytest.mark.parametrize("size", [*LADDER, "mini"])
@pytest.mark.parametrize("name", [*NAMES, "backbones"])
def test_every_study_expands_at_every_size_with_text_and_own_data(ask, name, size, monkeypatch):
    monkeypatch.setattr(resolver.CellSets, "_flops", lambda *_: 1e15)  # counting takes minutes
    asked = ask(name, f"size={size}", "text=true")
    assert not asked.study.paper and asked.folder.name.endswith(size)
    for task in asked.expansion.tasks.values():
        text = repr(task.plain)
        assert not any(f"data/{data}" in text for data in ("ucf101", "kinetics", "images", "MPI"))
        assert task.plain.get("stage") != "latte" or task.plain["text"]["model"]


@pytest.mark.parametrize(("size", "width", "heads"), [("tiny", 256, 4), ("base", 768, 6)])
def test_model_sizes_are_multiples_of_the_chosen_size(ask, size, width, heads, monkeypatch):
    monkeypatch.setattr(resolver.CellSets, "_flops", lambda *_: 1e15)
    cells = ask("model_size", f"size={size}").expansion.cells
    for stage in ("images", "vae", "decoder"):
        networks = [cell.runs[stage].plain["backbone"] for cell in cells]
        assert [(one["width"], one["heads"]) for one in networks] == [
            (width * times, heads * times) for times in (0.5, 1, 1.5)
        ]


def test_model_sizes_scale_the_channels_of_a_cnn(ask, monkeypatch):
    monkeypatch.setattr(resolver.CellSets, "_flops", lambda *_: 1e15)
    cells = ask("model_size", "size=base", "backbone=cnn").expansion.cells
    for stage in ("images", "vae", "decoder"):
        for key in ("encoder_channels", "decoder_channels"):
            narrow, usual, wide = (cell.runs[stage].plain["backbone"][key] for cell in cells)
            assert narrow == [0.5 * channels for channels in usual]
            assert wide == [1.5 * channels for channels in usual]


@pytest.mark.parametrize("more", [[], ["text=true", "latte.steps=50", "data.slots=2"]])
def test_table_7_takes_every_run_of_both_pipelines_with_the_same_variables(ask, waves, more):
    made = set()
    for network in ("cnn", "vit"):
        words = [f"videos={waves}", "size=tiny", *more]
        for command in read_pipeline(CONFIGS / network / "pipeline.yaml", words).commands:
            if isinstance(command, StageCommand):
                config = command.load()
                write_json(Path(config.run, "config.yaml"), program.resolved(config))
                write_json(Path(config.run, "finished.json"), {})
                made.add(Path(config.run))
    asked = ask("table7", *more)
    own = {task.stage for task in asked.expansion.tasks.values() if task.folder not in made}
    assert own == {"prepared", "speed"} and len(made) == 16
    assert asked.study.folder == "runs/studies/table7/tiny" and not asked.study.paper
    assert "gpus-per-node" not in asked.study.slurm
    other = ask("table7", *more[1:], *([] if more else ["text=true"]))
    assert {t.stage for t in other.expansion.tasks.values() if t.folder in made} == {
        *("images", "vae", "decoder", "rebuilt")
    }


@pytest.mark.parametrize("name", ["prediction", "table7"])
def test_a_report_looks_for_the_videos_that_were_named(ask, waves, name, capsys):
    asked = ask(name)
    write_outcome(asked.folder, Outcome(arm=asked.study.arm({}), seed=0, failed="stopped"))
    words = ["study", str(CONFIGS / f"studies/{name}.yaml"), "size=tiny", f"folder={asked.folder}"]
    assert cli.main([*words, f"videos={waves}", "--report"]) == 0
    assert "is not here" not in capsys.readouterr().out
    assert cli.main([*words, "videos=gone", "--report"]) == 0
    assert "gone is not here" in capsys.readouterr().out


def test_a_copy_is_not_stale_where_the_videos_lie_elsewhere(waves, tmp_path, monkeypatch):
    cluster, laptop = tmp_path / "cluster", tmp_path / "laptop"
    shutil.copytree(waves, cluster / "videos")
    monkeypatch.chdir(cluster)
    file, words = CONFIGS / "studies/prediction.yaml", ["videos=videos", "size=mini"]
    asked = read(file, words, seeds=None, only=None)
    cell = asked.expansion.cells[0]
    runs = {stage: str(task.folder) for stage, task in cell.runs.items()}
    values = dict.fromkeys(asked.study.measures, 1.0)
    write_outcome(asked.folder, Outcome(arm=cell.arm, seed=cell.seed, values=values, runs=runs))
    assert cli.main(["study", str(file), *words, "--report"]) == 0
    shutil.copytree(asked.folder / "outcomes", laptop / "copy/outcomes")
    shutil.copy(asked.folder / "design.json", laptop / "copy")
    monkeypatch.chdir(laptop)
    assert cli.main(["study", "copy", "--report"]) == 0
    page = (laptop / "copy/study.md").read_text()
    assert "Only 1 of 20 runs" in page and "stale" not in page


def test_a_study_with_variables_reuses_the_runs_in_a_folder_that_it_names(ask):
    first = ask("table5", "size=tiny", "folder=first")
    task = next(task for task in first.whole.tasks.values() if task.stage == "images")
    write_json(task.folder / "finished.json", {})
    second = ask("table5", "size=tiny", "folder=second", "shares=[first]")
    assert second.whole.tasks[task.address].folder == task.folder


def test_without_variables_a_study_is_the_paper_s():
    study = read(CONFIGS / "studies/table7.yaml", ["slurm.nodes=4"], seeds=[0], only=None).study
    assert study.folder == "runs/studies/table7" and study.paper and not study.note


def test_subsets_are_of_videos_for_all_of_the_vae_s_stages_and_none_is_empty(ask):
    asked = ask("figure5b")
    assert list(asked.study.factors["data"]) == ["1/16", "1/8", "1/4", "1/2", "1"]
    assert "data 1/64, 1/32 would have none" in asked.notes[0]
    runs = cells(asked)["1/4, Prediction"].runs
    words = asked.command(runs["subset"]).words
    assert words[2] == runs["latents"].plain["train"] and "--videos" in words
    assert {runs[s].plain["data"]["train"] for s in ("images", "vae", "decoder")} == {"$subset"}


def test_lengths_of_clips_and_checkpoints_follow_the_size(ask):
    asked = ask("clip_length")
    runs = cells(asked)["33"].runs
    found = [(b["frames"], b["height"], b["batch"]) for b in runs["vae"].plain["data"]["buckets"]]
    assert found == [(33, 32, 8), (33, 64, 2)]
    assert "--frames 33" in " ".join(asked.command(runs["prepared"]).words)
    asked = ask("checkpoints", "vae.steps=1000")
    exports = [t for t in asked.expansion.tasks.values() if t.stage == "checkpoint"]
    assert {task.sets["step"] for task in exports} == {200, 600, 1000}
    vae = cells(asked)["all steps, Prediction"].runs["vae"]
    assert vae.plain["loop"]["checkpoint_every"] == 200


@pytest.mark.parametrize(
    ("word", "message"),
    [
        ("backbone=vit", "compares backbones itself"),
        ("vae.step=3", "did you mean 'vae.steps'"),
        ("titel=Mine", "did you mean 'title'"),
    ],
)
def test_a_wrong_word_is_refused(ask, word, message):
    with pytest.raises(ConfigError, match=message):
        ask("table7", word)


@pytest.mark.parametrize("value", ["1.5", "true", "size", "[size]"])
def test_variables_that_are_no_mapping_are_refused_in_one_line(value, tmp_path):
    path = tmp_path / "own.yaml"
    path.write_text(f"extends: {CONFIGS / 'studies/table6.yaml'}\nvariables: {value}\n")
    with pytest.raises(ConfigError, match="variables"):
        read(path, [], seeds=[0], only=None)
