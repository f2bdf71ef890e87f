"""What a stage declares about itself: its inputs, its output, and what it needs in order to run.

A stage declares these by decorating its ``Config`` class::

    @Interface(inputs={"vae": Input("weights")}, output="scores", hardware="one_gpu")

From this, the launchers know which jobs the stage must wait for, when its results are outdated,
which of its keys ``videos=`` sets, and what to request from Slurm. The report uses it to decide
where a run is shown.
"""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field, fields
from typing import Any, Literal, get_args, get_origin

from arch.registry import file_name

Output = Literal[
    "image_vae", "video_vae", "decoder", "latents", "denoiser", "samples",
    "reconstruction_scores", "generation_scores", "continuation_scores", "scores",
    "reconstruction_speed", "training_speed", "pictures", "crops", "picked_clips", "files", "other",
]  # fmt: skip
"""The kinds of result that a stage can write, in the order in which a pipeline makes them."""
VAES: tuple[Output, ...] = ("image_vae", "video_vae", "decoder")
NETWORKS: tuple[Output, ...] = (*VAES, "denoiser")
DECLARED: dict[str, Interface] = {}
"""The interfaces of the stages that this process has imported, by stage name."""
CLIP_SEED = "clip_seed"
DRAWING: set[str] = set()
"""Those of them whose seed draws the clips that are scored, unless their ``CLIP_SEED`` is set."""


@dataclass(frozen=True)
class Input:
    """A config key that names a file, a folder or a model which the stage reads."""

    holds: Literal[
        "weights", "encoder", "generator", "clips", "shards", "latents", "samples", "files", "code"
    ]
    """What the stage expects to find there.

    ``weights`` is any trained network. ``encoder`` is a VAE of which only the encoder is used, so
    training its decoder outdates nothing. ``generator`` is a denoiser together with the VAE that
    made its latents; if the config sets the key ``vae``, that VAE is the input instead. ``shards``
    are clips from ``pvvae data prepare``, while ``clips`` are videos in any layout. ``latents`` and
    ``samples`` are the run folders that hold them. ``code`` is a plugin's file, and ``files`` is
    anything else.
    """
    _: KW_ONLY
    use: Literal["result", "start", "validation", "monitoring", "unrecorded"] = "result"
    """What the stage uses the input for, which decides whether a change to it outdates a run.

    ``result``: the results depend on it, so any change outdates the run.
    ``start``: like ``result``, but it is read only before the first step, as initial weights are.
    ``validation``: training is scored on it. A change does not outdate finished training.
    ``monitoring``: it only serves to watch training. A change never outdates training.
    ``unrecorded``: the job waits until it has been written, but its changes are not tracked.
    """
    required: bool | str = True
    """Whether the path must exist before the job starts. If this is the name of another config
    key, the path must exist only when that key is set and not zero."""
    videos: Literal["train", "held_out"] | None = None
    """Which split of the prepared videos a pipeline assigns to the key, if given ``videos=``."""

    def __post_init__(self) -> None:
        _check_choices(self)


@dataclass(frozen=True, kw_only=True)
class Interface:
    """A decorator for a stage's ``Config`` class, which declares what the stage reads and writes.

    The declaration is not inherited: a stage that subclasses another's ``Config`` needs its own.
    """

    inputs: Mapping[str, Input] = field(default_factory=dict)
    """The config keys that name inputs. A nested key is written with dots and without list
    indices, so ``data.more.train`` stands for the key ``train`` in every item of ``data.more``."""
    output: Output = "files"
    """The kind of result that the stage writes into its run folder."""
    trains: bool = False
    """Whether the stage trains a network for ``steps`` steps and saves checkpoints. The run of
    such a stage is replaced only if the user asks for that."""
    hardware: Literal["gpus", "one_gpu", "one_process", "cpus"] = "gpus"
    """What the stage's Slurm job requests. With ``gpus``, a stage that trains gets all of the
    pipeline's nodes, and any other stage gets one node."""
    clip_section: str | None = None
    """The config section that has the keys ``frames``, ``fps`` and ``frame_stride``. A pipeline
    sets them there, so that all its stages read clips alike. The empty string means that the keys
    are at the top level of the config, and None means that the stage has none."""
    short_name: str = ""
    """Another name for the stage on the command line, as in ``decoder.steps=100``."""

    def __post_init__(self) -> None:
        _check_choices(self)

    def __call__[ConfigClassT: type[Any]](self, config: ConfigClassT) -> ConfigClassT:
        """Declare this as the interface of the stage that ``config`` configures."""
        needed = {key.partition(".")[0] for key in self.inputs} | {"steps" * self.trains}
        keys = {one.name for one in fields(config)}
        if missing := needed - {"", *keys}:
            raise ValueError(f"this interface needs the key {min(missing)!r}; add it to the Config")
        DECLARED[file_name(config)] = self
        if CLIP_SEED in keys:
            DRAWING.add(file_name(config))
        return config


def _check_choices(declaration: Input | Interface) -> None:
    for one in fields(declaration):
        value, choices = getattr(declaration, one.name), get_args(one.type)
        if get_origin(one.type) is Literal and value not in choices:
            raise ValueError(f"{one.name}: must be one of {', '.join(choices)}; got {value!r}")


TRAIN = Input("shards", videos="train")
HELD_OUT = Input("shards", use="validation", videos="held_out")
OPTIONAL_WEIGHTS, OPTIONAL_CLIPS = Input("weights", required=False), Input("clips", required=False)
UNRECORDED = Input("weights", use="unrecorded", required=False)
