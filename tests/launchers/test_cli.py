"""The console command as a whole: what it costs to start, and what it says of itself."""

import argparse
import json
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from launchers import cli
from launchers.arguments import Parser
from tests.launchers.terminal import Terminal

HEAVY = ("torch", "numpy", "deepspeed", "av", "matplotlib")


@pytest.mark.parametrize(
    "words", [["--help"], ["configs"], ["train", "--help"], ["status", "."], ["metrics", "--help"]]
)
def test_light_commands_import_nothing_heavy(words: list[str], tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text("stage: predictive\nsteps: 2\n")
    program = (
        "import sys; from launchers import cli\n"
        f"try: cli.main({words!r})\n"
        "except SystemExit: pass\n"
        f"print([name for name in {HEAVY!r} if name in sys.modules], file=sys.stderr)"
    )
    done = subprocess.run(
        [sys.executable, "-c", program],
        cwd=tmp_path,
        env={"PYTHONPATH": str(Path(cli.__file__).parents[1])},
        capture_output=True,
        text=True,
        check=True,
    )
    assert done.stderr == "[]\n"


@pytest.mark.parametrize("name", [name.replace("_", "-") for name in cli.COMMANDS])
def test_the_help_of_every_command_has_an_example(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    inner = {
        "data": [["prepare"], ["pack"], ["sample-videos"], ["list"]],
        "bench": [["loop"], ["vae"]],
    }
    for more in inner.get(name, [[]]):
        with pytest.raises(SystemExit) as end:
            cli.main([name, *more, "--help"])
        assert end.value.code == 0
        assert f"\n  pvvae {' '.join([name, *more])}" in capsys.readouterr().out


def test_overrides_may_stand_behind_options() -> None:
    words = ["train", "a.yaml", "x=1", "--processes", "2", "y=2", "--dry"]
    assert cli.parse(words).overrides == ["x=1", "y=2"]


def test_at_a_terminal_a_command_ends_with_what_it_made_and_what_may_come_next(
    packed: Path, latte_run: Path, vae_run: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    both, vae, samples = (latte_run.with_name(name) for name in ("both", "published", "samples"))
    boxes = {
        f"data join {packed} --out {both}": [f"╭─ {both}", f"│ next  pvvae data inspect {both}"],
        f"export {vae_run} {vae} --format pretrained": [
            f"╭─ {vae}",
            f"│ next  pvvae reconstruct IN.mp4 OUT.mp4 --run {vae}",
        ],
        f"sample --run {latte_run} --num 1 --steps 1 --out {samples}": [
            f"╭─ {samples}/contact_sheet.mp4",
            f"│ next  pvvae sample --run {latte_run} --seed 1",
        ],
    }
    for line, box in boxes.items():
        monkeypatch.setattr(sys, "stdout", terminal := Terminal())
        assert cli.main(line.split()) == 0, line
        assert terminal.getvalue().splitlines()[-len(box) - 1 :] == [*box, "╰─"]
        made = Path(box[0].removeprefix("╭─ "))
        assert made.exists()


SILENT = {
    "completion": "prints a script",
    "debug": "leaves nothing behind",
    "watch": "goes on until Ctrl-C",
}
OWN_BOX = {"data prepare", "data pack", "train"}
"""Commands whose box depends on what came of them: they print it themselves."""


def commands(parser: argparse.ArgumentParser, above: str = "") -> Iterator[tuple[str, Parser]]:
    """Every command that does something, with its words."""
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for name, inner in action.choices.items():
                below = list(commands(inner, f"{above}{name} "))
                yield from below or [(f"{above}{name}", inner)]


def test_every_command_says_at_its_end_what_there_is_now() -> None:
    without = {name for name, parser in commands(cli.parser()) if not parser.get_default("made")}
    assert without == {*SILENT, *OWN_BOX}


def test_below_json_there_is_no_box_at_a_terminal_either(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "stdout", terminal := Terminal())
    assert cli.main(["weights", "--json"]) == 0
    assert json.loads(terminal.getvalue())


def test_a_path_with_a_space_can_be_copied_from_the_box(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("NO_COLOR", "1")
    run = tmp_path / "my runs" / "a"
    run.mkdir(parents=True)
    (run / "config.yaml").write_text("stage: predictive\nsteps: 2\n")
    monkeypatch.setattr(sys, "stdout", terminal := Terminal())
    assert cli.main(["status", str(run.parent)]) == 0
    assert f"next  pvvae report '{run.parent}'" in terminal.getvalue()


def test_a_notebook_does_not_choose_how_pictures_are_drawn() -> None:
    """A notebook shows them by a package that this environment has not."""
    program = "from launchers import cli; cli.main(['completion', 'bash']); import matplotlib"
    backend = {"MPLBACKEND": "module://matplotlib_inline.backend_inline"}
    variables = {"PYTHONPATH": str(Path(cli.__file__).parents[1]), **backend}
    subprocess.run(
        [sys.executable, "-c", program], env=variables, stdout=subprocess.DEVNULL, check=True
    )


def test_a_key_after_a_list_of_values_is_an_override():
    found = cli.parse(["study", "a.yaml", "a=1", "--seeds", "0", "1", "folder=X", "--dry-run"])
    assert (found.seeds, found.overrides, found.dry_run) == ([0, 1], ["a=1", "folder=X"], True)
