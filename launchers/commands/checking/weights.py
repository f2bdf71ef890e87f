"""``pvvae weights``: which files of pretrained weights are here, and how to get the others."""

import argparse
import json
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import add_command
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.metrics.weight_catalog import Download, WeightFile

EXAMPLE = """\
examples:
  pvvae weights                   names, sources, licences, and which are here
  pvvae weights --json            the same as JSON
  pvvae weights --fetch           put I3D, AlexNet, VGG16 and RAFT into the cache
  pvvae weights --fetch FOLDER    or into a folder, for machines without internet

These four are also downloaded on first use. PVVAE_WEIGHTS=FOLDER names a folder that has them, and
PVVAE_OFFLINE=1 forbids downloads. C3D has no published checksum and is fetched by hand.
The weights of other projects' VAEs are named in their configs.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    weights = add_command(
        commands,
        "weights",
        help="list or fetch the weights that metrics need",
        more=EXAMPLE,
        run=_weights,
        made="{here} of {count} files are here",
        then=("pvvae metrics ORIGINALS REBUILT",),
    )
    weights.add_argument("--json", action="store_true", help="print JSON, for programs")
    weights.add_argument(
        "--fetch",
        nargs="?",
        const=True,
        type=Path,
        metavar="FOLDER",
        help="download what is missing into this folder; default: the cache",
    )


def _weights(arguments: argparse.Namespace) -> int:
    from pvvae.metrics.weight_catalog import ALL, default_cache

    folder = arguments.fetch if isinstance(arguments.fetch, Path) else default_cache()
    if arguments.fetch:
        _fetch_all(folder)
    found = [_facts(source, folder) for source in ALL]
    print(json.dumps(found, indent=2) if arguments.json else "\n\n".join(map(_shown, found)))
    arguments.count = len(found)
    arguments.here = sum(facts["state"] == "present" for facts in found)
    return 0


def _fetch_all(folder: Path) -> None:
    """Download all weights into ``folder``. After a failure, the others are still tried."""
    from pvvae.metrics.weight_catalog import ALL
    from pvvae.metrics.weight_loading import store

    failed = {}
    for source in ALL:
        try:
            if source.releases:
                store(source, folder)
        except ConfigError as error:
            failed[source.name] = error
    if failed:
        first, *others = failed
        more = f" (also missing: {'; '.join(others)})" if others else ""
        raise ConfigError(f"{failed[first]}{more}")


def _facts(source: WeightFile | Download, cache: Path) -> dict[str, Any]:
    """The state, source and licence of a weight file. A wrong checksum is not ``present``."""
    from pvvae.config.reading import file_digest
    from pvvae.metrics.weight_catalog import WeightFile

    path, copy = source.find(), None
    files = source.local_files(cache)
    if not isinstance(source, WeightFile):
        path = next(iter(files), None)
    elif (cache / source.copy_name).is_file():
        copy = cache / source.copy_name
    elif files:
        from pvvae.metrics.weight_loading import holds

        copy = next((file for file in files if holds(file, source)), None)
    digest = None if path is None else file_digest(path)
    if copy is not None:
        state = "present"
    elif path is None:
        state = "wrong checksum" if files else "missing"
    else:
        state = "wrong checksum" if source.sha256 not in (None, digest) else "present"
    return {
        "name": source.name,
        "state": state,
        "path": None if path is None and copy is None else str(copy or path),
        "purpose": source.purpose,
        "origin": source.origin,
        "licence": source.licence,
        "sha256": source.sha256,
        "sha256_here": digest,
        "command": source.command,
        "downloads": [
            {"urls": release.addresses(), "sha256": release.sha256} for release in source.releases
        ],
    }


def _shown(facts: Mapping[str, Any]) -> str:
    """Format a weight file's state, source and licence for the terminal."""
    here = facts["sha256_here"]
    known = facts["sha256"] or ("not known" if here is None else f"not known; here {here}")
    rows = {
        "for": facts["purpose"],
        "from": facts["origin"],
        "licence": facts["licence"],
        "sha256": known,
        "here": facts["path"] or "-",
        "fetch": facts["command"],
    }
    if facts["downloads"]:
        first = facts["downloads"][0]
        rows |= {"sha256": first["sha256"], "fetch": "pvvae weights --fetch"}
        rows |= {"address": first["urls"][0], "or": facts["command"]}
    head = f"{facts['name']}: {facts['state']}"
    return "\n".join([head, *(f"  {key:<8} {value}" for key, value in rows.items())])
