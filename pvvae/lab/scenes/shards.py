"""Writing synthetic scenes as shards, and drawing them again from the seeds that those hold."""

import io
import json
import re
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass, replace
from pathlib import Path
from typing import Any

import numpy as np

from arch.ranges import Count, Seed
from pvvae import config as codec
from pvvae import formats
from pvvae.config import check_ranges, differences
from pvvae.config.reading import file_digest, read_object
from pvvae.data.shards import tars
from pvvae.data.shards.index import PACKED_INDEX
from pvvae.data.shards.samples import (
    Contents,
    Sample,
    Shard,
    check_no_other_index,
    columns_of,
    lost_side_files,
    read_index,
    save_contents,
)
from pvvae.errors import ConfigError
from pvvae.files import write_json
from pvvae.lab.scenes.ground_truth import truth_of
from pvvae.lab.scenes.pictures import Pictures, packaged_pictures, pictures_in
from pvvae.lab.scenes.scene import Scene, SceneSettings, draw_scene

UNFINISHED = ".scenes.json"
"""The file that holds a set's settings while its folder is incomplete."""
TRUTH = "truth.npz"
"""The extension of a clip's ground truth, beside its ``npy``."""
VERSION = 1
"""Version of the drawing code: another version makes other scenes of the same seed."""


@dataclass(frozen=True, kw_only=True)
class SceneSet:
    """The specification of a synthetic data set: the first ``clips`` scenes of a seed."""

    settings: SceneSettings
    clips: Count
    seed: Seed
    truth: bool = False
    """Whether flow, occlusion and tracks are written too: six times the bytes."""
    shards: Count = 16
    """The minimum number of shards, given enough clips: one per process of the paper's 16."""
    clips_per_shard: Count = 256
    """Most clips in a tar, as when videos are packed."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def parts(self) -> list[range]:
        """Which scenes are in which shard."""
        count = self.clips
        shards = max(-(-count // self.clips_per_shard), min(self.shards, count))
        return [range(i * count // shards, (i + 1) * count // shards) for i in range(shards)]


def write_scenes(
    out: Path,
    scenes: SceneSet,
    *,
    pictures: Pictures,
    on_progress: Callable[[int], None] = lambda done: None,
) -> int:
    """Write the missing shards, and return the size of all in bytes. It resumes after a kill.

    Args:
        out: the folder of shards.
        scenes: which scenes to write.
        pictures: what they are made of.
        on_progress: called with the number of scenes that are done.

    Raises:
        ConfigError: if ``out`` holds something else, or cannot be written.
    """
    plain = json.loads(json.dumps(asdict(scenes)))  # as it will be read
    known = read_index(out / PACKED_INDEX)
    if known is not None:
        pictures = pictures.matching(known["settings"].get("pictures"))
    elif (out / UNFINISHED).exists():
        pictures = pictures.matching(read_object(out / UNFINISHED).get("pictures"))
    identity = {"scenes": VERSION, "pictures": pictures.digest} | plain
    if known is not None:
        _check_same(out, known["settings"], identity)
        _write(out, scenes, pictures, on_progress)  # tars that were lost
        if lost_side_files(out, known):
            _save_index(out, scenes, identity)
    else:
        _begin(out, identity)
        _write(out, scenes, pictures, on_progress)
        _save_index(out, scenes, identity)
        (out / UNFINISHED).unlink(missing_ok=True)
    on_progress(scenes.clips)
    return sum(path.stat().st_size for path in tars.shard_files(out))


def _begin(out: Path, identity: dict[str, Any]) -> None:
    """Record the settings of a new set, or check them against those of an unfinished one."""
    path = out / UNFINISHED
    if path.exists():
        _check_same(out, formats.check(read_object(path), path), identity)
        return
    check_no_other_index(out)
    if tars.shard_files(out):
        raise ConfigError(
            f"{out}: has shards that hold other things than scenes, or {PACKED_INDEX} is missing; "
            "choose another folder or delete this one"
        )
    write_json(path, identity | formats.stamp())


def _check_same(out: Path, there: dict[str, Any], identity: dict[str, Any]) -> None:
    changed = differences(there, identity)
    if changed:
        raise ConfigError(
            f"{out}: holds something else ({'; '.join(changed[:3])}); "
            "choose another folder or delete this one"
        )


def _write(
    out: Path, scenes: SceneSet, pictures: Pictures, on_progress: Callable[[int], None]
) -> None:
    def samples(part: range) -> Iterator[tuple[str, tars.Members]]:
        for index in part:
            yield f"{index:09d}", _members(scenes, index, pictures)
            on_progress(index + 1)

    for number, part in enumerate(scenes.parts()):
        path = out / f"{number:05d}.tar"
        if not path.exists():
            tars.write_tar(path, samples(part))
        on_progress(part.stop)


def _members(scenes: SceneSet, index: int, pictures: Pictures) -> dict[str, bytes]:
    scene = draw_scene(scenes.settings, seed=scenes.seed, index=index, pictures=pictures)
    file = io.BytesIO()
    np.save(file, scene.render(), allow_pickle=False)
    facts = {"label": scene.kind, "seed": scenes.seed, "index": index}
    members = {"npy": file.getvalue(), "json": json.dumps(facts, sort_keys=True).encode()}
    return members | (_truth(scene, scenes.seed, index) if scenes.truth else {})


def _truth(scene: Scene, seed: int, index: int) -> dict[str, bytes]:
    return {TRUTH: truth_of(scene, seed=seed, index=index).to_bytes()}


def _save_index(out: Path, scenes: SceneSet, identity: dict[str, Any]) -> None:
    settings, samples = scenes.settings, []
    paths = [out / f"{number:05d}.tar" for number in range(len(scenes.parts()))]
    for number, (path, part) in enumerate(zip(paths, scenes.parts(), strict=True)):
        members = tars.list_tar(path)
        if list(members) != [f"{index:09d}" for index in part]:
            raise ConfigError(f"{path}: not of these scenes; delete it and repeat the command")
        for index, (key, extents) in zip(part, members.items(), strict=True):
            samples.append(
                Sample(
                    key=key,
                    shard=number,
                    extension="npy",
                    offset=extents["npy"].offset,
                    size=extents["npy"].size,
                    label=index % len(settings.kinds),
                    source=f"scene {scenes.seed}/{index}",
                    start=0,
                    frames=settings.frames,
                    height=settings.height,
                    width=settings.width,
                    fps=0.0,
                )
            )
    contents = Contents(
        shards=tuple(
            Shard(name=path.name, size=path.stat().st_size, sha256=file_digest(path))
            for path in paths
        ),
        classes=settings.kinds,
        columns=columns_of(samples),
    )
    save_contents(out / PACKED_INDEX, contents, settings=identity)


@dataclass(frozen=True)
class SceneShards:
    """The settings and photographs from which a folder's scenes were drawn."""

    settings: SceneSettings
    pictures: Pictures

    def scene(self, source: str, *, frames: int) -> Scene:
        """Redraw the scene of a stored clip.

        Args:
            source: the clip's source in the index, ``scene SEED/INDEX``.
            frames: the scene's length, which does not affect its first frames.
        """
        found = re.fullmatch(r"scene (\d+)/(\d+)", source)
        assert found is not None  # these shards were made by write_scenes
        settings = replace(self.settings, frames=frames)
        return draw_scene(settings, seed=int(found[1]), index=int(found[2]), pictures=self.pictures)


def scene_shards(folder: Path, *, pictures: Path | None = None) -> SceneShards | str:
    """Open shards of ``pvvae data scenes``, or a subset; else say why their motion is unknown.

    Args:
        folder: the folder of shards.
        pictures: folder of those that the scenes were made of; None are the packaged ones.

    Raises:
        ConfigError: if the index is damaged, or ``pictures`` holds none.
    """
    settings = _settings(folder)
    while settings is not None and "subset" in settings:
        folder = Path(str(settings["subset"].get("source")))
        settings = _settings(folder)
    if settings is None or "scenes" not in settings:
        return "these clips are no scenes with known motion"
    if settings["scenes"] != VERSION:
        return "another version drew these scenes"
    known = packaged_pictures() if pictures is None else pictures_in(pictures)
    known = known.matching(settings.get("pictures"))
    if settings.get("pictures") != known.digest:
        which = "the packaged ones" if pictures is None else f"those of {pictures}"
        return f"these scenes are made of pictures that are not {which}"
    return SceneShards(codec.decode(SceneSettings, settings["settings"], f"{folder}"), known)


def _settings(folder: Path) -> dict[str, Any] | None:
    index = read_index(folder / PACKED_INDEX)
    return None if index is None else index["settings"]
