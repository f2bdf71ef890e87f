"""What tars cannot hold is refused by name."""

from pathlib import Path

import pytest

from pvvae.data.prepare.writing import MAX_MEMBER_BYTES, ShardWriter
from pvvae.errors import ConfigError


def test_a_file_that_is_too_large_for_a_tar_is_refused_by_name(tmp_path: Path) -> None:
    film = tmp_path / "film.mp4"
    with film.open("wb") as file:
        file.truncate(MAX_MEMBER_BYTES)  # takes no place on the disk
    writer = ShardWriter(tmp_path, "unit", most=1)
    with pytest.raises(ConfigError, match=r"film\.mp4: 8 GiB or more, too large"):
        writer.add("film", {"mp4": film})
