"""The user's code in an exported folder: storing it, and opening the export with it.

A standalone export has this module too, so the rest of pvvae is imported only where it is needed.
"""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from arch import plugins, registry
from pvvae import config as codec
from pvvae.errors import ConfigError


def write_code(folder: Path, network: Any, *, any_file: bool = False) -> plugins.Copy | None:
    """Copy the plugins that define a network's config into ``folder``, and return the copy.

    With ``any_file``, a class counts even if the user's own program has imported or defined it.
    """
    from pvvae.run.code import classes_of
    from pvvae.run.copies import Snapshot
    from pvvae.run.trust import remember_copy

    files = registry.files_of(classes_of(network), any_file=any_file)
    plain = {"plugins": list(map(str, files)), "network": codec.encode(network)}
    snapshot = Snapshot([plain], arch=False)
    if not snapshot.files:
        if (folder / plugins.COPY / plugins.MANIFEST).is_file():  # of the weights that were here
            shutil.rmtree(folder / plugins.COPY)
        return None
    snapshot.write(folder / plugins.COPY, origin=False)
    remember_copy(snapshot.digest)
    return plugins.copy_in(folder / plugins.COPY)


@contextmanager
def exported_code(folder: Path) -> Iterator[None]:
    """Let the block decode an export's config with the code in it, if the user has allowed that.

    Otherwise the block uses the plugins that the user has named.

    Raises:
        ConfigError: if the copy is damaged, or if the block fails without it.
    """
    if plugins.HOME or not (folder / plugins.COPY).is_dir():  # a standalone export has loaded it
        yield
        return
    from pvvae.run.copies import read_copy
    from pvvae.run.trust import is_trusted, refusal

    copy = read_copy(folder / plugins.COPY)
    with registry.borrowing():
        if copy and is_trusted(copy):
            names = sorted(copy.plugins)
            codec.load_plugins({"plugins": [copy.folder / copy.plugins[n] for n in names]})
        try:
            yield
        except ConfigError as error:
            if copy and " is called " in str(error) and not is_trusted(copy):
                raise refusal(copy.folder, folder) from None
            raise
