"""What a stage declares about itself: its inputs, its output, and what it needs in order to run.

Dependencies between jobs, outdated runs, ``videos=``, requests to Slurm and the sections of the
report all follow from these declarations.
"""

from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass, field, fields
from typing import Any, Literal, TypeVar, get_args, get_origin

from arch.registry import file_name

ConfigClassT = TypeVar("ConfigClassT", bound=type[Any])
Output = Literal[
    "image_vae", "video_vae", "decoder", "latents", "denoiser", "samples",
    "reconstruction_scores", "generation_scores", "continuation_scores", "scores",
    "reconstruction_speed", "training_speed", "pictures", "crops", "picked_clips", "files", "other",
]  # fmt: skip
"""What a run folder can hold, in the order of the method."""
VAES: tuple[Output, ...] = ("image_vae", "video_vae", "decoder")
NETWORKS: tuple[Output, ...] = (*VAES, "denoiser")
DECLARED: dict[str, "Interface"] = {}
"""The interfaces of the stages that this process has imported, by stage name."""


@dataclass(frozen=True)
class Input:
    """A config key that names a file, a folder or a model which the stage reads."""

    holds: Literal[
        "weights", "encoder", "generator", "clips", "shards", "latents", "samples", "files", "code"
    ]
    """``encoder`` is a VAE whose decoder is not used. A ``generator`` brings its own VAE, unless
    the key ``vae`` is set. ``shards`` are prepared clips, and ``clips`` may have any layout."""
    _: KW_ONLY
    use: Literal["result", "start", "validation", "monitoring", "unrecorded"] = "result"
    """Training reads a ``start`` input only before its first step, and its weights do not depend
    on ``validation`` or ``monitoring``. A job waits for an ``unrecorded`` input, but ignores its
    changes."""
    required: bool | str = True
    """Whether the path must exist before the job starts, or the key that makes it necessary."""
    videos: Literal["train", "held_out"] | None = None
    """The split of a pipeline's ``videos=`` that the key is set to."""

    def __post_init__(self) -> None:
        _check_choices(self)


@dataclass(frozen=True, kw_only=True)
class Interface:
    """Declares a stage's interface, as a decorator of its ``Config``. Subclasses inherit none."""

    inputs: Mapping[str, Input] = field(default_factory=dict)
    """By ``key.path``, without list indices."""
    output: Output = "files"
    trains: bool = False
    """Whether it takes ``steps`` and keeps checkpoints. Such a run is never replaced unasked."""
    hardware: Literal["gpus", "one_gpu", "one_process", "cpus"] = "gpus"
    """What its Slurm job asks for. ``gpus`` is all nodes if it trains, and otherwise one node."""
    clip_section: str | None = None
    """The section whose ``frames``, ``fps`` and ``frame_stride`` say how it reads clips, so that a
    pipeline can set them for all stages. The empty string is the top level."""
    short_name: str = ""
    """A second name by which ``NAME.key=value`` addresses the stage."""

    def __post_init__(self) -> None:
        _check_choices(self)

    def __call__(self, config: ConfigClassT) -> ConfigClassT:
        """Declare this as the interface of the stage that ``config`` configures."""
        needed = {key.partition(".")[0] for key in self.inputs} | {"steps" * self.trains}
        if missing := needed - {"", *(one.name for one in fields(config))}:
            raise ValueError(f"this interface needs the key {min(missing)!r}; add it to the Config")
        DECLARED[file_name(config)] = self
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
