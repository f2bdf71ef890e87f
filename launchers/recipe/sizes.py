"""The sizes that ``size=`` chooses, each of which is a file in configs/sizes."""

from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from arch.ranges import Count, Share
from launchers.recipe.keys import Stage, keys_for
from pvvae import config as codec
from pvvae.config.codec import SHIPPED_CONFIGS, find_config
from pvvae.config.overrides import dotted
from pvvae.errors import ConfigError, quoted

LADDER = ("tiny", "small", "base", "full")
"""The sizes that train a model, smallest first."""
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

    def on_balls(self) -> "Size":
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
    path = SHIPPED_CONFIGS / "sizes" / f"{name}.yaml" if name in SHIPPED else find_config(name)
    if not (path.suffix in (".yaml", ".yml") and path.is_file()):
        raise ConfigError(
            f"size: must be one of {', '.join(SHIPPED)}, or a YAML file like those in "
            f"configs/sizes; got {quoted(name)}"
        )
    data = codec.read_yaml(path)
    del data["plugins"]
    try:
        return codec.decode(Size, data)
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None


def size_label(name: str) -> str:
    """The name of a size as it appears in folder names."""
    return Path(name).stem


CAMERA_MOTION = "camera_motion"
CLIPS_OF = {
    "data.camera_motion": (),
    "data.held_out_camera_motion": ("data.held_out",),
    CAMERA_MOTION: ("clips",),
    "added_camera_motion": ("clips", "real"),
}
"""Each key that moves the camera, and the keys that name the evaluation clips which it moves."""


def camera_sets(stage: Stage, share: Any) -> dict[str, Any]:
    """The overrides that give this share of a stage's video clips a pan and a zoom.

    Evaluation clips that another stage of a study has made are left as they are.
    """
    if stage.output == "image_vae":
        return {}
    made = {key for key, value in stage.sets.items() if str(value).startswith("$")}
    keys = [key for key, clips in CLIPS_OF.items() if made.isdisjoint(clips)]
    return keys_for(stage, dict.fromkeys(keys, share), names=set())
