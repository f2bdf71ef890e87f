"""Every ``pvvae`` line of the manual and of the help texts is one that the command line takes."""

import argparse
import contextlib
import json
import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from launchers import cli
from launchers.commands.training.configs import FEATURED
from launchers.jobs.command import StageCommand
from launchers.pipelines.pipeline import read_pipeline
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.pretrained.box import open_box, shipped_folders
from stages import program
from tests.support.documented import PAGES, ROOT


def parsers(parser: argparse.ArgumentParser) -> Iterator[argparse.ArgumentParser]:
    yield parser
    for action in parser._actions:
        if isinstance(action, argparse._SubParsersAction):
            for below in action.choices.values():
                yield from parsers(below)


PARSERS = {parser.prog: parser for parser in parsers(cli.parser())}
NOTEBOOK = "\n".join(
    "".join(cell["source"]) for cell in json.loads((ROOT / "docs/box.ipynb").read_text())["cells"]
)
MANUAL = {str(page.relative_to(ROOT)): page.read_text() for page in PAGES} | {"notebook": NOTEBOOK}
WAYS = dict(re.findall(r"^  (\S.*?)  +(pvvae .*)$", cli.START, re.MULTILINE))
LINE = re.compile(r"(?:^ *|  |<\(|')(pvvae [a-z-].*?)(?:  | [>|#]|[)']|$)", re.MULTILINE)
"""A command in a block, up to its comment, its redirection or the end of its quotation."""
INCOMPLETE = re.compile(r"are required|is required|expected .*argument|'[A-Z]+'")
"""What may be wrong with a command that a sentence names: missing words, or a placeholder."""


def lines(block: str) -> list[list[str]]:
    """The commands of a block of examples, each without ``pvvae``."""
    joined = re.sub(r" *\\\n *", " ", block).replace("$SLURM_ARRAY_TASK_ID", "1")
    return [shlex.split(line)[1:] for line in LINE.findall(joined)]


def examples(prog: str) -> list[list[str]]:
    parser = PARSERS[prog]
    text = f"{parser.description}\n{parser.epilog}"
    return lines("\n".join(line for line in text.splitlines() if line.startswith("  ")))


def parse_error(words: list[str]) -> str | None:
    try:
        with contextlib.suppress(SystemExit):  # --help and --version
            cli.parse(words)
    except ConfigError as error:
        return str(error)
    return None


def check_mentions(prose: str) -> None:
    """Parse the commands in backticks; those that are incomplete must have real options."""
    for span in re.findall(r"`(pvvae\s[^`]+)`", prose):
        words = ["train" if word == "COMMAND" else word for word in shlex.split(span)[1:]]
        if error := parse_error(words):
            assert INCOMPLETE.search(error), f"{span}: {error}"
            progs = (" ".join(["pvvae", *words[:depth]]) for depth in (2, 1))
            options = PARSERS[next(p for p in progs if p in PARSERS)]._option_string_actions
            assert {word for word in words if word.startswith("--")} <= set(options), span
        assert all((ROOT / word).is_file() for word in words if word.startswith("configs/")), span


@pytest.fixture(autouse=True)
def _in_the_project(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(ROOT)


@pytest.mark.parametrize("page", MANUAL)
def test_the_commands_of_a_page_are_parsed(page: str) -> None:
    for block in re.findall(r"```(?:sh|bash)\n(.*?)```", MANUAL[page], re.DOTALL):
        for words in lines(block):
            cli.parse(words)
    check_mentions(re.sub(r"```.*?```", "", MANUAL[page], flags=re.DOTALL))


@pytest.mark.parametrize("prog", PARSERS)
def test_the_commands_of_a_help_text_are_parsed(prog: str) -> None:
    errors = [error for words in examples(prog) if (error := parse_error(words))]
    assert errors == []
    check_mentions(PARSERS[prog].format_help())


def test_a_wrong_command_is_noticed() -> None:
    (words,) = lines("  pvvae sample --run RUN \\\n    --num -1    a comment")
    with pytest.raises(ConfigError, match="--num"):
        cli.parse(words)
    for span in ("`pvvae sample --nmu`", "`pvvae smaple`", "`pvvae train configs/gone.yaml`"):
        with pytest.raises(AssertionError):
            check_mentions(span)


def test_the_three_ways_in_are_the_same_everywhere() -> None:
    assert list(WAYS) == list(FEATURED)[:3]
    for way, command in WAYS.items():
        assert f"configs/{FEATURED[way][0]}" in command.split()
        for page in ("README.md", "docs/tutorial.md", "notebook"):
            assert command in MANUAL[page], page


def made_by_the_ways() -> set[Path]:
    """Folders that the ways write, and those of the Transformer and of Wan's VAE beside them."""
    made = {Path("data/lapped_cpu", side) for side in ("train", "held_out")}
    for name in (name for names in FEATURED.values() for name in names):
        path = Path("configs", name)
        plain = codec.read_yaml(path)
        made.add(Path(plain.get("folder") or plain["run"]))
        if "commands" in plain:
            given = [f"{variable}=DIR" for variable in plain.get("variables", ())]
            commands = read_pipeline(path, given).commands
            stages = (command for command in commands if isinstance(command, StageCommand))
            made |= {program.run_folder(stage.config, stage.sets) for stage in stages}
    return made | {parent for folder in made for parent in folder.parents}


def test_examples_name_only_current_configs_models_and_folders_that_are_made() -> None:
    ways = made_by_the_ways()
    boxes = [open_box(folder) for folder in shipped_folders()]
    (lapped,) = [box for box in boxes if "lapped_cnn" in box.vaes]
    wrong = []
    sized = read_pipeline(ROOT / "configs/vit/pipeline.yaml", ["size=base"])  # the README's
    for prog in PARSERS:
        made = {*ways, sized.folder}
        for words in examples(prog):
            # The demo's --after names runs that no shipped config makes.
            if "--after" in words or parse_error(words):
                continue
            made.add(Path(vars(cli.parse(words)).get("out") or "."))
            for word in words:
                if word.startswith(("runs/", "data/", "scenes")) and word != words[1]:
                    known = Path(word) in made
                elif word.startswith("configs/"):
                    known = any(ROOT.glob(word))
                elif word.startswith("box:"):
                    known = word.removeprefix("box:") in (*lapped.vaes, *lapped.lattes)
                else:
                    continue
                if not known:
                    wrong.append((prog, word))
    assert wrong == []
