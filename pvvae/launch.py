"""``python -m pvvae.launch MODULE ...``: like ``python -m MODULE``, but never a user's namesake."""

import runpy
import sys

from pvvae.packages import pin


def run(module: str = "launchers") -> None:
    """Run one of our modules as the main program; by default the command ``pvvae``."""
    pin()
    runpy.run_module(module, run_name="__main__", alter_sys=True)


def python_module(module: str) -> list[str]:
    """The command line that runs one of our modules in a new process."""
    return [sys.executable, "-m", "pvvae.launch", module]


if __name__ == "__main__":
    # DeepSpeed's launcher puts --local_rank=N in front of the module's name.
    names = [word for word in sys.argv[1:] if not word.startswith("-")]
    if not names:
        sys.exit("usage: python -m pvvae.launch MODULE [ARGUMENT ...]")
    sys.argv.remove(names[0])
    run(names[0])
