"""``pvvae status --unneeded`` lists what can go, and deletes only that."""

import os
import shutil
from contextlib import chdir
from functools import partial
from pathlib import Path

import pytest
import torch
import yaml

from launchers import cli
from launchers.status import unneeded
from pvvae.files import write_json, write_text
from pvvae.run import optimizer_states
from pvvae.run.checkpoints import abandon_after, damage, next_abandoned
from pvvae.run.fingerprints import fingerprint
from pvvae.run.fragments import Fragment, FragmentReader, write_fragments
from pvvae.run.inputs import keep_inputs
from pvvae.run.processes import lock_folder
from pvvae.run.replaced import set_aside
from tests.support.saved import save_checkpoint

RUN = Path("runs/a/vae")
FIRST, LAST = (RUN / f"checkpoints/step_0000000{step}" for step in (1, 2))


def write(folder):
    values = {kind: torch.rand(2**16) for kind in ("weight", "average", "exp_avg")}
    path, frozen = folder / "generator/part_00000.safetensors", {"b": torch.rand(2)}
    write_fragments(
        path, [Fragment("w", 0, values)], untrained=frozen, steps=1, shapes={"w": [2**16]}
    )
    return [path]


def train(run, steps=(1, 2), best=2, **keys):
    plain = {"stage": "predictive", "run": str(run), "steps": 2, **keys}
    write_text(Path(run, "config.yaml"), yaml.safe_dump(plain))
    keep_inputs(Path(run), plain)
    for step in steps:
        save_checkpoint(
            Path(run, "checkpoints"),
            step,
            write=write,
            facts={"score": float(step == best)},
            keep_last=9,
        )
    if 2 in steps:
        write_json(Path(run, "finished.json"), {"steps": 2})


@pytest.fixture
def free(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def give(*words, delete=True):
        cli.main(["status", "runs/a", "--unneeded", *words, *["--delete"] * delete])
        return "".join(capsys.readouterr())

    return give


def test_the_list_names_every_loss_and_deleting_keeps_weights_and_fingerprint(free):
    train(RUN, best=1, loop={"keep_steps": [1]})
    free = partial(free, "--also=best", "--also=keep_steps")

    def state():
        reader = FragmentReader(LAST / "generator")
        tensors = (t for ema in (False, True) for t in reader.network(averaged=ema).values())
        return fingerprint(str(RUN)), [tensor.tolist() for tensor in tensors]

    before, said = state(), free(delete=False)
    assert "has the best validation score; is in loop.keep_steps" in said
    assert "--also=best --also=keep_steps --delete" in said
    assert f"256.0 KiB  {LAST}" in said and "To free 1.0 MiB" in said and FIRST.exists()
    assert "nothing to delete" in free("--keep=optimizers", "--keep=checkpoints")
    assert "Freed 1.0 MiB" in free() and not FIRST.exists()
    assert state() == before and damage(LAST) is None
    assert "nothing to delete" in free()


@pytest.mark.parametrize(
    ("keys", "kind"),
    [
        ({"best": 1}, "best"),
        ({"loop": {"keep_steps": [1]}}, "keep_steps"),
        ({"optimizer": {"schedule": "cooldown", "cooldown": 0.5}}, "keep_steps"),
    ],
)
def test_the_best_and_the_chosen_steps_stay_unless_they_are_named(free, keys, kind):
    train(RUN, **keys)
    assert f"(--also {kind} frees it)" in free() and damage(FIRST) is None
    assert "Freed" in free(f"--also={kind}") and not FIRST.exists()


def test_a_last_step_that_was_chosen_can_still_be_branched_from(free):
    train(RUN, loop={"keep_steps": [2]})
    free()
    assert not FIRST.exists()
    assert all(map(optimizer_states.optimizer_bytes, LAST.glob(optimizer_states.PARTS)))


@pytest.mark.parametrize("link", [RUN, RUN / "checkpoints"])
@pytest.mark.parametrize("orphaned", [False, True])
def test_replaced_runs_are_deleted_behind_links(free, link, orphaned):
    write_text(Path("disk/.replaced/other-1/config.yaml"), "stage: latte")
    Path("disk/own").mkdir()
    link.parent.mkdir(parents=True)
    link.symlink_to(Path("disk/own").absolute())
    train(RUN)
    aside = set_aside(RUN)
    train(RUN)
    if orphaned:
        shutil.rmtree(aside.parent)
    assert "disk/.replaced/own-1" in (said := free()) and "1.5 MiB" in said
    assert os.listdir("disk/.replaced") == ["other-1"] and not aside.parent.exists()
    assert damage(LAST) is None


def test_what_other_runs_were_made_from_stays(free):
    train(RUN)
    train("runs/b", init=str(RUN))
    aside = set_aside(RUN)
    train(RUN, steps=[1])
    train("runs/c", init=str(RUN))
    train(RUN, steps=[2])
    said = free()
    assert f"{aside}: runs/b reads it" in said and f"{FIRST}: runs/c reads it" in said
    assert aside.exists() and FIRST.exists()


def test_running_queued_and_unfinished_work_keeps_everything(free, monkeypatch):
    train(RUN)
    with lock_folder(RUN):
        assert "it is running" in free()
    write_json(Path("runs/a/slurm/jobs.json"), [{"name": "longer", "job": "7"}])
    monkeypatch.setattr(unneeded, "queued_jobs", lambda: {"7": None})
    assert "jobs in Slurm's queue" in free()
    train("runs/a/branch", steps=[0, 1], branch=str(RUN))
    assert "reads it, and is not finished" in (said := free()) and "nothing to delete" in said


def test_a_study_keeps_everything_until_it_has_all_outcomes(free):
    train("runs/a/runs/vae/seed0-0123abcd")
    write_text(Path("runs/a/study.md"), "1 of 2 runs (1 arm) are finished, 1 not there yet.")
    assert "its study is not finished" in free()
    write_text(Path("runs/a/study.md"), "2 of 2 runs (1 arm) are finished.")
    assert "Freed" in free()


def test_the_users_files_stay(free):
    train(RUN)
    own = [set_aside(RUN) / "notes.txt", FIRST / "mine.safetensors", LAST / "notes.txt"]
    train(RUN)
    for path in own:
        path.touch()
    assert free().count("may be your own") == 2 and all(map(Path.exists, own))


def test_nothing_is_deleted_if_the_last_checkpoint_is_damaged(free):
    train(RUN)
    write(LAST)
    assert "so nothing was deleted" in free() and FIRST.exists()


def test_a_checkpoint_is_whole_at_every_moment_of_its_rewriting(free, monkeypatch):
    train(RUN)
    before, seen = fingerprint(str(RUN)), set()

    def checked(path, data):
        seen.add((damage(LAST), fingerprint(str(RUN))))
        write_json(path, data)
        seen.add((damage(LAST), fingerprint(str(RUN))))

    monkeypatch.setattr(optimizer_states, "write_json", checked)
    assert "Freed" in free() and seen == {(None, before)}


@pytest.mark.parametrize("name", ["vae", "baseline"])
def test_another_projects_run_and_a_linked_checkpoint_stay(free, name, tmp_path):
    (tmp_path / "other").mkdir()
    with chdir("other"):
        train(RUN)
        aside = set_aside(RUN).absolute()
        train(RUN)
    train("runs/a/own")
    RUN.with_name(name).symlink_to(tmp_path / "other" / RUN)
    Path("runs/chosen").symlink_to("a/own/checkpoints/step_00000001")
    said = free()
    assert f"it links to {tmp_path / 'other' / RUN}" in said and "runs/chosen links to it" in said
    set_aside(RUN.with_name(name))
    free()
    assert ("other" / FIRST).exists() and aside.exists() and Path("runs/chosen").exists()


def test_our_own_folders_do_not_keep_a_replaced_run(free):
    train(RUN)
    write_text(RUN / "nearest/0.npy", "")
    abandon_after(RUN / "checkpoints", 1, into=next_abandoned(RUN / "checkpoints"))
    aside = set_aside(RUN)
    train(RUN)
    assert "may be your own" not in free() and not aside.exists()


def test_files_with_other_hard_links_are_not_rewritten(free):
    train(RUN, steps=[2])
    shutil.copytree(RUN, "backup", copy_function=os.link)
    assert "would free nothing" in (said := free()) and "nothing to delete" in said
