"""User errors: reported as one line, never as a traceback."""

import re
import reprlib
import signal
from collections.abc import Iterator
from contextlib import contextmanager

LONGEST = 2000
"""The maximum characters in an error message. Ours: the longest, which lists all keys, has 900."""
NO_MEMORY = (
    "out of memory",
    "can't allocate memory",
    "MemoryError",
    "_ALLOC_FAILED",
    "_ALLOCATION_FAILED",
)
"""How torch, Python and CUDA's libraries, such as cuBLAS and cuDNN, say that memory ran out."""
NO_WORKSPACE = ("unable to find an engine", "Unable to find a valid cuDNN algorithm")
"""torch's error messages when no convolution workspace fits in memory, or when cuDNN is broken."""
CUT = " ... "
"""The marker that replaces the middle of a shortened message."""
PASSWORD = re.compile(r"""://(?:[^/\s:@"<]{0,200}:|(?<=http://)|(?<=https://))[^/\s"<]{1,500}@""")
"""The user and password in an address. For a web server, a user alone is a token."""


class ConfigError(ValueError):
    """An invalid setting or input. The message says where it is, what is wrong and how to fix it.

    The message is always one line, even if a name in it contains line breaks.
    """

    def __str__(self) -> str:
        return one_line(super().__str__())


@contextmanager
def said_of(where: str) -> Iterator[None]:
    """Turn a ValueError into a ConfigError that names ``where``, since ``arch`` knows no keys.

    Raises:
        ConfigError: for any ValueError inside; one that is a ConfigError passes as it is.
    """
    try:
        yield
    except ConfigError:
        raise
    except ValueError as error:
        raise ConfigError(f"{where}: {error}" if where else str(error)) from None


@contextmanager
def prefixed(where: str) -> Iterator[None]:
    """Put ``where`` before the message of a ConfigError."""
    try:
        yield
    except ConfigError as error:
        raise ConfigError(f"{where}: {error}") from None


def system_line(error: OSError) -> str:
    """An OSError as one line that begins with its file name."""
    where = f"{error.filename}: " if error.filename else ""
    return one_line(f"{where}{error.strerror or error}")


def memory_line(error: Exception) -> str | None:
    """One line with a remedy for running out of host or GPU memory; None for other errors."""
    said = str(error).strip()
    is_certain = isinstance(error, MemoryError) or any(words in said for words in NO_MEMORY)
    if not is_certain and not any(words in said for words in NO_WORKSPACE):
        return None
    what = shown(said.splitlines()[-1], 200) if said else "none was left"
    otherwise = "" if is_certain else "; if memory is free, check cuDNN with `pvvae doctor`"
    return (
        f"not enough memory ({what}); use fewer or smaller clips at a time (`pvvae plan CONFIG` "
        f"says what fits){otherwise}"
    )


def shown(value: object, most: int = 80) -> str:
    """A value for a message, in up to ``most`` characters: a string as it is, or else its repr.

    Nested values are abbreviated while they are formatted, so a huge one cannot exhaust memory.
    """
    return one_line(value if isinstance(value, str) else _short().repr(value), most)


def quoted(value: object, most: int = 80) -> str:
    """Format a value like :func:`shown`, but put strings in quotes."""
    return repr(shown(value, most)) if isinstance(value, str) else shown(value, most)


def without_passwords(text: str) -> str:
    """The text with the credentials in its addresses hidden."""
    return PASSWORD.sub("://[redacted]@", text) if "@" in text else text


def one_line(text: object, most: int = LONGEST) -> str:
    """Escape unprintable characters, hide passwords, and cut a text to ``most`` in its middle."""
    words = without_passwords(str(text))
    plain = "".join(c if c.isprintable() else _escaped(c) for c in words[: 2 * most])
    if len(words) <= most and len(plain) <= most:
        return plain
    end = "".join(c if c.isprintable() else _escaped(c) for c in words[-most:])
    return f"{plain[: most * 2 // 3]}{CUT}{end[len(CUT) - most // 3 :]}"


def _escaped(character: str) -> str:
    return character.encode("unicode_escape").decode()


def _short() -> reprlib.Repr:
    short = reprlib.Repr()
    short.maxlevel, short.maxdict, short.maxlist, short.maxtuple = 3, 6, 6, 6
    short.maxstring = short.maxother = short.maxlong = 60
    return short


class Terminated(KeyboardInterrupt):
    """Raised on SIGTERM or a like signal, so that a command unwinds as it does at Ctrl-C."""

    @property
    def number(self) -> int:
        """The signal, which is the exception's argument if it is not SIGTERM."""
        return self.args[0] if self.args and isinstance(self.args[0], int) else signal.SIGTERM
