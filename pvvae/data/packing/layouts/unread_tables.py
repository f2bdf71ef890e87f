"""Deciding whether a file that gave no table holds annotations, or just lies among the videos.

A damaged file holds annotations if its name says so, or if its text names both videos and a column
of classes, captions or splits. A well-formed file of an unknown form holds annotations only if its
name says so and its text names videos, because lists of classes have such names too.
"""

import re
from collections.abc import Collection, Sequence
from contextlib import suppress
from pathlib import Path

from pvvae.data.packing.layouts.file_lookup import stem_of
from pvvae.data.packing.sources import Source
from pvvae.data.tables.delimited import NAMES_FILE
from pvvae.data.tables.row import HELD_OUT, side_in
from pvvae.data.tables.text import KNOWN, lenient_text, matching, role_in
from pvvae.errors import ConfigError

HEAD_BYTES, DAMAGED_BYTES = 2**16, 2**22
"""How much is searched for the names of videos, in any file and in a damaged one."""
ANNOTATIONS = re.compile(r"annot|meta_?data|(?<![a-z])splits?(?![a-z])", re.IGNORECASE)
GENERAL = re.compile(r"data(set)?|videos|clips|manifest|table", re.IGNORECASE)
"""Whole names that are common for annotations, but also for other tables."""
UNRELATED = re.compile(
    r"(?<![a-z])(log|config|cfg|setting|arg|param|option|state|result|score|metric|stat|loss"
    r"|history|prediction|report|summary|error|readme|note|licen[cs]e|requirement)s?(?![a-z])",
    re.IGNORECASE,
)
"""Words that outweigh the rest of a name, as in ``train_log.csv``."""
CONTENTS = (*KNOWN["label"], *KNOWN["caption"], *KNOWN["split"], *sorted(HELD_OUT))
"""Columns and JSON keys whose values the clips would lose."""
PLACEHOLDERS = {
    "version https://git-lfs": "is only a pointer of Git LFS; run `git lfs pull`",
    "<!doctype html": "is a web page, not a table; download it again",
    "<html": "is a web page, not a table; download it again",
}
"""How the files begin that failed downloads leave."""
OTHER_TABLES = re.compile(r"(.+?)\.(xlsx?|ods|arrow|feather|(csv|tsv|jsonl?)\.gz|ya?ml)", re.I)
"""Formats that hold tables and are not read. Pickles and XML files hold other things as often."""


class UnknownFormError(ConfigError):
    """A file is well-formed, but it was not recognized as a table of these videos."""


def is_list(path: Path) -> bool:
    """Whether a file is plain text, which needs no header."""
    return path.suffix.lower() in (".txt", ".lst", ".list")


def is_empty(path: Path) -> bool:
    """Whether a file holds nothing but white space."""
    text = _head(path, HEAD_BYTES)
    return text is not None and not text.strip()


def is_unrelated(path: Path) -> bool:
    """Whether a file is named like a log, a config or a result."""
    return bool(UNRELATED.search(path.stem))


def is_named_as_annotations(name: str) -> bool:
    """Whether the name of a file or folder promises classes, captions or a split."""
    says_so = role_in(name) or ANNOTATIONS.search(name) or side_in(name) is not None
    return bool(says_so) and not UNRELATED.search(name)


def needs_conversion(path: Path, tables: Collection[Path]) -> bool:
    """Whether a file is annotations in another format, of which ``tables`` have no copy."""
    match = OTHER_TABLES.fullmatch(path.name)
    if match is None or not is_named_as_annotations(match[1]):
        return False
    if path.suffix.lower() in (".yaml", ".yml") and not ANNOTATIONS.search(match[1]):
        return False
    return all(table.stem != match[1] for table in tables)


def check_has_content(path: Path) -> None:
    """Refuse an empty table, or the placeholder of a failed download. A list may be empty."""
    if is_empty(path) and not is_list(path):
        raise ConfigError(f"{path}:1: the file is empty; restore or delete it")
    text = (_head(path, HEAD_BYTES) or "").lstrip().lower()
    for start, problem in PLACEHOLDERS.items():
        if text.startswith(start):
            raise ConfigError(f"{path}:1: the file {problem}")


class VideoNames:
    """Recognizes the names of a folder's videos in the text of other files."""

    def __init__(self, sources: Sequence[Source], place: Path) -> None:
        self.stems = {stem_of(source.path.name) for source in sources}
        self._films = {stem[:11] for stem in self.stems if stem[11:12] == "_"}  # YouTube's IDs
        self._folders = {place, *(source.path.parent for source in sources)}

    def names_video(self, text: str) -> bool:
        """Whether a text is a video's name; a small number is too often something else."""
        return not re.fullmatch(r"\d{0,2}", text) and stem_of(text) in self.stems

    def are_in(self, path: Path, *, numbers: bool = True) -> bool:
        """Whether the start of a file names a video; a bare number counts only with ``numbers``."""
        return self._are_in(_head(path, HEAD_BYTES) or "", numbers=numbers)

    def were_lost_with(
        self, path: Path, error: ConfigError, *, is_split: bool, columns: Collection[str]
    ) -> bool:
        """Whether the file that raised ``error`` holds annotations of the videos.

        Args:
            path: the file.
            error: why it gave no table.
            is_split: whether the file or its folder is named after a split.
            columns: the columns that the user has named.
        """
        is_named = (is_split and not is_unrelated(path)) or is_named_as_annotations(path.stem)
        if isinstance(error, UnknownFormError):
            # The numbers in a list of classes or in a split's table may be those of classes.
            numbers = not is_split and role_in(path.stem) != "label"
            return is_named and self.are_in(path, numbers=numbers)
        is_apart = path.parent not in self._folders and not is_unrelated(path)
        if is_named or (is_apart and is_named_as_annotations(path.parent.name)):
            return True
        if GENERAL.fullmatch(path.stem) and not is_list(path):
            return True
        text = _head(path, DAMAGED_BYTES)
        if text is None or path.suffix.lower() == ".parquet":
            # Nothing can be seen of it. img2dataset puts a table of statistics beside each folder.
            return not (is_list(path) or is_unrelated(path) or path.with_suffix("").is_dir())
        if is_list(path):
            cells = set(re.split(r"[\s,;|]", text.lstrip().partition("\n")[0]))
        else:
            cells = set(re.split(r"""[,;|\t\n"':{}]""", text))
        has_videos = self._are_in(text) or any(map(self.names_video, cells))
        return bool(matching(cells, (*CONTENTS, *columns))) and (
            has_videos or bool(NAMES_FILE.search(text))
        )

    def _are_in(self, text: str, *, numbers: bool = True) -> bool:
        words = set(re.findall(r"[\w.-]+", text))
        names = (word for word in words if not word.isalpha() and (numbers or not word.isdecimal()))
        return any(map(self.names_video, names)) or not self._films.isdisjoint(words)


def _head(path: Path, size: int) -> str | None:
    """The text of a file's first bytes; None if it cannot be opened."""
    with suppress(OSError), path.open("rb") as file:
        return lenient_text(file.read(size))
    return None
