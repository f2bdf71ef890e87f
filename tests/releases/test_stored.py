"""What a release stored opens whole, and the user's original commands continue it."""

import json
import shutil
from pathlib import Path

import pytest
import torch
import yaml
from safetensors.torch import load_file

from launchers import cli
from pvvae import __version__, formats
from pvvae.autoencoder import Autoencoder
from pvvae.run.folder import read_config
from pvvae.stored.runs import numeric_changes
from stages import program
from tests.releases.logs import assert_same_training
from tests.releases.record import FINISHED, INTERRUPTED, interrupt
from tests.releases.surface import broken

FIRST = "20c8fe55"
first_release = pytest.mark.parametrize("release", [FIRST], indirect=True)


def edit(path: Path, **values: object) -> None:
    path.write_text(json.dumps(yaml.safe_load(path.read_text()) | values))


@pytest.mark.parametrize("name", INTERRUPTED)
def test_the_original_command_continues_with_the_same_numbers(release, name, capsys):
    assert cli.main(["train", f"{name}.yaml"]) == 0
    said = capsys.readouterr().out
    assert "going on from step 2" in said and "numbers will differ" not in said
    assert_same_training(Path(f"runs/{name}/metrics.jsonl"), Path(f"expected/{name}.jsonl"))
    if (release, name) == (FIRST, "cnn"):
        assert "backbone.encoder_blocks: [2, 2, 2, 2, 2], not [1, 2, 2, 2, 2]" in said
    # The next start finds the config as this release has rewritten it.
    again = program.resume(Path(f"{name}.yaml"), {})
    assert program.resolved(again.config) == read_config(Path("runs", name))
    assert again.already_finished()


@pytest.mark.parametrize("name", INTERRUPTED)
def test_a_stored_config_resolves_to_its_own_values(release, name):
    _, config = program.load(Path(f"runs/{name}/config.yaml"), [])
    assert list(broken(read_config(Path("runs", name)), program.resolved(config))) == []


@pytest.mark.parametrize("line", FINISHED)
def test_a_finished_command_repeats_nothing(release, line, capsys):
    def stored() -> dict[Path, bytes]:
        folders = ("data", "runs", "study/runs")
        files = (path for folder in folders for path in Path(folder).rglob("[!.]*"))
        return {path: path.read_bytes() for path in files if path.is_file()}

    before = stored()
    is_refused = release == FIRST and line.startswith("data pack")
    assert cli.main(line.split()) == (2 if is_refused else 0)
    assert ("train on it as it is" in capsys.readouterr().err) == is_refused
    assert stored() == before


@first_release
def test_an_interrupted_study_reaches_the_same_outcome(release):
    (run,), (outcome,) = Path("study/runs/vae").iterdir(), Path("study/outcomes").iterdir()
    expected = json.loads(outcome.read_text())["values"]
    log = shutil.copy(run / "metrics.jsonl", "expected/study.jsonl")
    interrupt(run)
    outcome.unlink()
    assert cli.main(["study", "study.yaml"]) == 0
    assert_same_training(run / "metrics.jsonl", Path(log))
    found = json.loads(outcome.read_text())
    assert found["values"] == pytest.approx(expected, rel=1e-3)
    assert found["pvvae_version"] == __version__


@pytest.mark.parametrize(
    ("name", "source"), [(n, f"exports/{n}") for n in ("cnn", "vit")] + [("cnn", "runs/cnn")]
)
def test_weights_give_the_same_latents_and_pixels(release, name, source):
    load = Autoencoder.from_run if source.startswith("runs") else Autoencoder.from_pretrained
    vae, expected = load(source), load_file(f"expected/{name}.safetensors")
    latents = vae.encode(expected["x"]).latent_dist.mode()
    torch.testing.assert_close(latents, expected["latents"], rtol=1e-3, atol=1e-3)
    torch.testing.assert_close(vae.decode(latents).sample, expected["pixels"], rtol=1e-3, atol=1e-3)


def test_exports_are_made_again_from_another_folder(release, tmp_path, monkeypatch):
    monkeypatch.chdir("exports")
    line = "export ../runs/finished again --format pretrained --latents ../runs/latents"
    assert cli.main(line.split()) == 0
    new, old = (json.loads(Path(name, "config.json").read_text()) for name in ("again", "vit"))
    assert (new["latents_mean"], new["latents_std"]) == (old["latents_mean"], old["latents_std"])
    assert (new["_format_version"], new["_pvvae_version"]) == (1, __version__)
    assert cli.main(["export", "../runs/finished", "again.safetensors"]) == 0
    torch.testing.assert_close(load_file("again.safetensors"), load_file("vit.safetensors"))


@pytest.mark.parametrize(
    ("line", "key"),
    [
        ("train cnn.yaml optimizer.lr=0.5", "optimizer.lr"),
        ("train cnn.yaml objective.drop=sample", "objective.drop"),
        ("train cnn.yaml objective.mean_over=pixels", "objective.mean_over"),
        ("train vit.yaml run=runs/cnn", "backbone.name"),
        ("train vit.yaml run=runs/finished", "steps"),
    ],
)
def test_a_change_by_the_user_is_refused_with_the_way_to_continue(release, line, key, capsys):
    assert cli.main(line.split()) == 2
    (said,) = capsys.readouterr().err.splitlines()
    assert f"another config: {key}:" in said and "remove" not in said
    config, run = said.partition("pvvae train ")[2].split()
    program.resume(Path(config), {"run": run.removeprefix("run=")}).already_finished()


@first_release
def test_other_numbers_are_announced_before_the_first_step(release, capsys):
    path = Path("runs/vit/config.yaml")
    path.write_text(path.read_text().replace("gan_start: 0", "gan_start: 1"))
    assert cli.main(["train", str(path)]) == 0
    before_training = capsys.readouterr().out.partition("going on from step")[0]
    assert "numbers will differ from the release that began it: the discrim" in before_training


@first_release
def test_other_order_and_other_pixels_are_announced(release):
    run = Path("runs/vit")
    plain = program.resolved(program.resume(Path("vit.yaml"), {}).config)
    edit(run / "data.json", samples=2**20 + 1)
    index = Path("data/clips/train/index.json")
    index.write_text(index.read_text().replace('"store": "frames"', '"store": "file"'))
    order, pixels = numeric_changes(run, plain, [str(index.parent)])
    assert "shuffled" in order and "brighter" in pixels


@first_release
@pytest.mark.parametrize(
    ("file", "line"),
    [
        ("runs/vit/provenance.json", "train vit.yaml"),
        ("runs/vit/checkpoints/*/manifest.json", "train vit.yaml"),
        ("runs/latents/train/stats.json", "train latte.yaml"),
        ("data/clips/train/index.json", "data list data/clips/train"),
        ("exports/vit/config.json", "export exports/vit out --format pretrained"),
        ("study/outcomes/*.json", "study study.yaml"),
        ("study/journal.jsonl", "study study.yaml"),
    ],
)
def test_a_newer_format_is_one_line_and_stays_untouched(release, file, line, capsys):
    (path,) = Path().glob(file)
    newer = {formats.FORMAT_KEY: 99, formats.RELEASE_KEY: "9.0.0"}
    text = path.read_text().replace("{", json.dumps(newer)[:-1] + ", ", 1)
    path.write_text(text)
    assert cli.main(line.split()) == 2
    said = "".join(capsys.readouterr()).strip().splitlines()[-1]
    assert "written by a newer release (pvvae 9.0.0)" in said and said.endswith("upgrade pvvae")
    assert path.read_text() == text
