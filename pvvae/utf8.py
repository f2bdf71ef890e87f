"""Running in UTF-8 under a locale that knows only ASCII, as batch jobs may have."""

import os
import sys


def restart_in_utf8() -> None:
    """Replace this process by one in Python's UTF-8 mode, if it can only name files in ASCII.

    The encoding of arguments and file names is fixed when Python starts. Child processes inherit
    the mode.
    """
    if sys.getfilesystemencoding() == "ascii" and "utf8" not in sys._xoptions:
        words = [sys.executable, "-X", "utf8", *sys.orig_argv[1:]]
        os.execve(sys.executable, words, os.environ | {"PYTHONUTF8": "1"})
