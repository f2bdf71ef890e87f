"""The sizes that ``size=`` chooses, each of which is a file in configs/sizes."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import reduce
from itertools import groupby
from pathlib import Path
from typing import Any, Literal

from arch.ranges import Count, Share
from launchers.recipe.keys import Stage, keys_for
from pvvae import config as codec
from pvvae.config.layers import ABSENT, Change, file_change, found_at
from pvvae.config.overrides import dotted
from pvvae.config.sources import SHIPPED_CONFIGS, ConfigFile, config_files, find_config
from pvvae.errors import ConfigError, prefixed, quoted
from stages import program

LADDER = ("tiny", "small", "base", "full")
"""The sizes that train a model, smallest first."""
SIZES = SHIPPED_CONFIGS / "sizes"
SHIPPED = (*LADDER, "mini", "overfit")
SCALED_AS: dict[str | None, str] = {"vit_plus": "vit"}
"""Networks that take a size's keys for another network, before their own."""
MOST_GPUS = "most_gpus"
"""Key of ``slurm:`` that limits the GPUs of stages that train, by their names."""


@dataclass(frozen=True, kw_only=True)
class SizeChanges:
    """Overrides that are applied on top of a size preset."""

    networks: dict[str, dict[str, Any]] = field(default_factory=dict)
    """Overrides that apply to only one backbone, by the backbone's name."""
    set: dict[str, Any] = field(default_factory=dict)
    """Keys for every stage that has them, or under a stage's name for that stage."""


@dataclass(frozen=True, kw_only=True)
class Size:
    """A size preset from configs/sizes: its hardware, data storage and config overrides."""

    kind: str | None = None
    """The name by which a study chooses its design and its settings for this size. A file that
    extends a shipped size inherits it."""
    gpu: str
    """The GPU that it is made for, as ``pvvae plan --device`` names it; or ``cpu``."""
    slurm: dict[str, Any]
    """Options of sbatch for its jobs."""
    store: Literal["frames", "video"]
    """How prepared clips are stored, as ``pvvae data prepare --store``."""
    camera_motion: Share | None = None
    """Share of the clips that pan and zoom, in every stage that reads videos. These are then
    prepared at twice the size of the crops, and the key ``camera_motion`` reaches all stages."""
    text: dict[str, Any] = field(default_factory=dict)
    """Latte's key ``text`` under ``text=true``; empty is its default, a T5-XXL."""
    fast_gpus: dict[str, Count] = field(default_factory=dict)
    """Each stage's GPUs under ``recipe=fast``. Micro-batches are merged until each GPU has one."""
    keep_adamw: tuple[str, ...] = ()
    """Stages that ``optimizer=`` leaves with AdamW, because their steps are too short for Muon."""
    overfit: bool = False
    """Whether it is an overfitting test, which memorises a few clips and ends in a verdict."""
    without_gpus: dict[str, Any] = field(default_factory=dict)
    """Keys that an overfitting test changes when it runs on CPUs."""
    networks: dict[str, dict[str, Any]] = field(default_factory=dict)
    """Overrides that apply to only one backbone, by the backbone's name."""
    set: dict[str, Any] = field(default_factory=dict)
    """Keys for every stage that has them, or under a stage's name for that stage."""
    balls: SizeChanges | None = None
    """What changes with ``videos=toy:balls``."""

    def on_balls(self) -> Size:
        """The size as it applies to ``videos=toy:balls``, whose camera never moves."""
        changes = self.balls or SizeChanges()
        networks = codec.merge(self.networks, changes.networks)
        keys = dotted(self.set) | dotted(changes.set)
        return replace(self, camera_motion=None, networks=networks, set=keys)

    def keys(self, network: str | None) -> dict[str, Any]:
        """Its overrides by ``key.path``, with those of ``network`` if it has any."""
        parent, own = (self.networks.get(n or "", {}) for n in (SCALED_AS.get(network), network))
        return dotted(self.set) | dotted(parent) | dotted(own)


def read_size(name: str) -> Size:
    """A shipped size, or the one in the YAML file ``name``.

    Raises:
        ConfigError: if there is no such size, or its file has a wrong key.
    """
    return SizeFiles.read(name).size


@dataclass(frozen=True)
class SizeFiles:
    """A size, and the files that it was merged from, each with its own keys."""

    size: Size
    files: list[ConfigFile]
    on_balls: bool = False

    @classmethod
    def read(cls, name: str, *, on_balls: bool = False, adamw: bool = False) -> SizeFiles:
        """Read a size as :func:`read_size` does. ``adamw`` takes the overfitting test's variant."""
        path = SIZES / f"{name}.yaml" if name in SHIPPED else find_config(name)
        if not (path.suffix in (".yaml", ".yml") and path.is_file()):
            raise ConfigError(
                f"size: must be one of {', '.join(SHIPPED)}, or a YAML file like those in "
                f"configs/sizes; got {quoted(name)}"
            )
        data, files = codec.read_yaml(path), config_files(path)
        if adamw and files[0].path.resolve() == SIZES / "overfit.yaml":
            files = [*config_files(SIZES / "overfit_adamw.yaml"), *files[1:]]
            data = reduce(codec.merge, (file.data for file in files))
        with prefixed(str(path)):
            size = codec.decode(Size, {key: v for key, v in data.items() if key != "plugins"})
        return cls(size.on_balls() if on_balls else size, files, on_balls)

    def sections(self, network: str | None) -> list[Change]:
        """The sections that apply to a network, in their order, with keys for several stages."""
        places = [("set",), *(("networks", n) for n in (SCALED_AS.get(network), network) if n)]
        return [
            file_change("size", file, dotted(keys), ".".join((*above, *place)))
            for place in places
            for above in [(), ("balls",)][: 1 + self.on_balls]
            for file in self.files
            if isinstance(keys := found_at(file.data, (*above, *place)), Mapping)
        ]

    def applied(self, stage: Stage, network: str | None, *, but: tuple[str, ...] = ()) -> Stage:
        """The stage at this size, without the keys that begin as one of ``but``."""
        sections, names = self.sections(network), set(program.names())

        def by_section(keys: Mapping[str, Any], among: list[Change]) -> Iterator[Change]:
            def section_of(item: tuple[str, Any]) -> Change:
                spelled = [*(f"{name}.{item[0]}" for name in stage.names), item[0]]
                found = (one for key in spelled for one in among[::-1] if key in one.sets)
                return next(found, among[-1])

            for section, items in groupby(keys_for(stage, keys, names=names).items(), section_of):
                yield replace(section, sets={k: v for k, v in items if not k.startswith(but)})

        stage = stage.under(*list(by_section(self.size.keys(network), sections)))
        # An inherited key for one stage or network must not hide the user's key for all of them.
        mine = [one for one in sections if one.author == "user"]
        keys = {key: value for one in mine for key, value in one.sets.items()}
        if stage.output == "image_vae":
            keys.pop("data.buckets", None)  # these are clips
        for change in list(by_section(keys, mine)):
            lost = {k: v for k, v in change.sets.items() if v not in ({}, found_at(stage.plain, k))}
            ours = {k: v for k in lost if (v := found_at(stage.plain, k)) is not ABSENT}
            stage = stage.under(replace(change, sets=lost, overrules=ours))
        return stage


def size_label(name: str) -> str:
    """The name of a size as it appears in folder names."""
    return Path(name).stem
