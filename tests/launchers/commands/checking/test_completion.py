import subprocess

import pytest

from launchers import cli
from launchers.commands.checking.completion import SHELLS

ASK = """
source "$1"
function=$(complete -p pvvae | sed 's/.*-F \\([^ ]*\\).*/\\1/')
ask() {
    COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); $function pvvae "${@: -1}"; echo "${COMPREPLY[@]}"
}
ask pvvae recon
ask pvvae report --ov
ask pvvae export --format onn
cd "$2"; ask pvvae status fol
"""


def test_bash_completes_commands_options_choices_and_files(tmp_path, capsys):
    assert cli.main(["completion", "bash"]) == 0
    script = tmp_path / "script"
    script.write_text(capsys.readouterr().out)
    (tmp_path / "folder").mkdir()
    words = ["bash", "-c", ASK, "bash", script, tmp_path]
    done = subprocess.run(words, capture_output=True, text=True, check=True)
    assert done.stdout.split("\n") == ["reconstruct", "--overwrite", "onnx", "folder", ""]


@pytest.mark.parametrize("shell", SHELLS)
def test_every_command_is_in_the_script_of_every_shell(shell, capsys):
    assert cli.main(["completion", shell]) == 0
    script = capsys.readouterr().out
    assert [name for name in cli.COMMANDS if name.replace("_", "-") not in script] == []
