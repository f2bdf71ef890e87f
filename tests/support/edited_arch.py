"""Pretending that a file of ``arch`` has changed, since tests must not write there."""

from pvvae.config.reading import file_digest
from pvvae.run import code


def edit_in_arch(monkeypatch, name, *, digest="edited", is_upgrade=False):
    """An upgrade changes the file's checksum too."""
    file = code.ARCH / name
    monkeypatch.setattr(
        code, "file_digest", lambda one: digest if one == file else file_digest(one)
    )
    if is_upgrade:
        monkeypatch.setitem(code.checksums(), f"arch/{name}", digest)
