"""What is debugged: a config's own trainer, on one process and in a temporary folder."""

from collections.abc import Iterator, Sequence
from dataclasses import asdict, fields, replace
from itertools import chain, cycle, islice
from pathlib import Path
from typing import Any

import numpy as np
import torch
from PIL import Image
from torch import Tensor, nn

from launchers.debugging.watcher import module_names, tensors_in
from launchers.jobs.command import Command, ConsoleCommand, StageCommand
from pvvae.addresses import is_remote
from pvvae.data.prepare.pack import pack
from pvvae.data.video.video import write_video
from pvvae.denoiser.config import DenoiserTrainingConfig
from pvvae.denoiser.trainer import DenoiserTrainer
from pvvae.denoiser.validation import SampleFVDConfig
from pvvae.engine import EngineConfig
from pvvae.engine.settings import overridden
from pvvae.plan.denoiser_rehearsal import latent_bucket
from pvvae.plan.trials.real_steps import engines_of, schedule_in
from pvvae.plan.trials.synthetic_data import Training, made_up_latents
from pvvae.run.folder import is_run, run_of
from pvvae.run.run import Run
from pvvae.vae import TERM_PREFIX
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.objective import draw_mask
from pvvae.vae.plugins import Draws, Grid
from pvvae.vae.trainer import VAETrainer
from pvvae.vae.validation import HeldOutConfig

SAMPLED_VIDEOS = 8
"""Videos that are prepared, or drawn, in place of missing clips. Ours: it takes a second or two."""
SEARCHED_STEPS, MOST_KINDS = 64, 6
"""The steps among which different shapes are looked for, and how many of those are tried. Ours."""

# --- The config


def alone(config: Any, folder: Path, *, whole_step: bool) -> Training:
    """A training config for one process, without validation, compilation or a run of its own.

    Its steps have one micro-batch, unless they must stay ``whole_step``.
    """
    is_vae = isinstance(config, VAETrainingConfig)
    kind = VAETrainingConfig if is_vae else DenoiserTrainingConfig
    keys: dict[str, Any] = {field.name: vars(config)[field.name] for field in fields(kind)}
    keys |= dict.fromkeys(("branch", "validation", "tuning"))
    keys |= {"run": str(folder / "run"), "sequence_parallel": 1, "engine": _eager(config.engine)}
    if is_vae:
        slots = config.data.slots if whole_step else 1
        keys["data"] = replace(config.data, held_out=None, workers=0, slots=slots)
        keys["held_out"] = replace(config.held_out, metrics=HeldOutConfig.metrics)
        keys["discriminator_engine"] = _eager(config.discriminator_engine)
    else:
        keys["early"] = SampleFVDConfig()
        keys |= {} if whole_step else {"slots": 1, "batch": latent_bucket(config).batch}
    return kind(**keys)


def _eager(engine: EngineConfig) -> EngineConfig:
    """Hooks see nothing within compiled code, and ZeRO 3 has nothing to shard on one process."""
    return replace(engine, compile=False, zero_stage=min(engine.zero_stage, 2))  # type: ignore[arg-type]


def with_stand_ins(
    config: Training, command: StageCommand, commands: Sequence[Command], folder: Path
) -> tuple[Training, list[str]]:
    """Replace the inputs that earlier commands have yet to make, and say so in a line for each.

    A path that the user has typed for this stage alone must exist.
    """
    typed_keys, notes = () if commands else command.sets, []

    def is_missing(key: str, name: object) -> bool:
        is_path = isinstance(name, str) and not is_remote(name) and ":" not in name
        return is_path and key not in typed_keys and not Path(str(name).partition("@")[0]).exists()

    makers = (one for one in commands if isinstance(one, StageCommand))
    is_coming = config.init and any(one.sets.get("run") == config.init for one in makers)
    if is_missing("init", config.init) or (
        is_coming and not is_run(run_of(Path(str(config.init))))
    ):
        notes.append(f"init: {config.init} does not exist, so the weights are random")
        config = replace(config, init=None)
    if isinstance(config, VAETrainingConfig):
        if is_missing("data.train", config.data.train):
            what = _pack_some(commands, config, folder / "clips")
            notes.append(f"data.train: {config.data.train} does not exist, so the clips are {what}")
            config = replace(
                config, data=replace(config.data, train=str(folder / "clips"), more=None)
            )
    elif is_missing("latents", config.latents) and config.text is None:
        from launchers.pipelines.chain import with_coming_latents

        notes.append(f"latents: {config.latents} does not exist, so the latents are random")
        denoiser, grid = with_coming_latents(command, commands)
        bucket = latent_bucket(config, grid=grid)
        latents = made_up_latents(
            folder / "latents",
            (bucket.frames, bucket.height, bucket.width),
            channels=denoiser.latent_channels,
            classes=denoiser.num_classes,
        )
        config = replace(config, denoiser=denoiser, latents=str(latents), subset=None)
    return config, notes


def _pack_some(commands: Sequence[Command], config: VAETrainingConfig, out: Path) -> str:
    """Prepare a few of the pipeline's videos, or else synthetic ones; return words for them."""
    from launchers.recipe.prepared import list_sources, settings_of

    data = config.data
    for one in commands:
        if (
            isinstance(one, ConsoleCommand)
            and one.packs
            and Path(data.train).parent == one.arguments.out
        ):
            sources = list_sources(one.arguments).sources
            some = sources[:: -(-len(sources) // SAMPLED_VIDEOS)]
            few: dict[str, Any] = {"shards": 1, "max_clips_per_video": 2, "drop_cuts": False}
            pack(some, out, **asdict(settings_of(one.arguments)) | few)
            return f"from {len(some)} files of {one.arguments.source}"
    frames = max(bucket.span(data.frame_stride) for bucket in data.buckets)
    side = max(max(bucket.height, bucket.width) for bucket in data.buckets)
    videos = out.with_name("videos")
    videos.mkdir()
    for number in range(SAMPLED_VIDEOS):
        colours = np.random.default_rng(number).integers(0, 256, (3, 3, 3), dtype=np.uint8)
        picture = np.asarray(Image.fromarray(colours).resize((side + frames, side)))
        pan = [picture[:, frame : frame + side] for frame in range(frames)]
        write_video(videos / f"{number}.mp4", pan, fps=data.fps or 25)
    pack(videos, out, frames=frames, short_side=side, shards=1)
    return "synthetic"


# --- The trainer


class _NoRun(Run):
    """A folder in place of a run, which would lock it, start trackers and leave notes elsewhere."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder


class Subject:
    """A trainer whose steps can be repeated, with names for its modules and parameters."""

    def __init__(self, config: Training, *, freeze_encoder: bool) -> None:
        """Build the networks and open the data, as a run does."""
        folder = Path(config.run)
        folder.mkdir()
        self.trainer: VAETrainer | DenoiserTrainer
        if isinstance(config, VAETrainingConfig):
            self.trainer = VAETrainer(
                config, _NoRun(folder), count=lambda _: 0.0, freeze_encoder=freeze_encoder
            )
        else:
            self.trainer = DenoiserTrainer(config, count=lambda _: 0.0, folder=folder)
        self.config: Training = self.trainer.config
        self.engines = engines_of(self.trainer)
        self.rollbacks = 0
        self.names = module_names(self._parts())
        self.parameters = {
            f"{prefix}.{name}": parameter
            for module, prefix in self.names.items()
            for name, parameter in module.named_parameters(recurse=False)
        }
        self._unused = {engine: set[str]() for engine in self.engines.values()}
        for engine, names in self._unused.items():
            engine.note_unused(names)

    def _parts(self) -> dict[str, nn.Module]:
        trainer = self.trainer
        parts = {name.replace(TERM_PREFIX, "loss.", 1): one for name, one in trainer.parts.items()}
        if isinstance(trainer, VAETrainer):
            parts["backbone"] = trainer.backbone
            parts |= {f"loss.{label}": one for label, one in trainer.objective.plugins.items()}
            if trainer.discriminator is not None:
                parts["discriminator"] = trainer.discriminator.network
        return parts

    def _renamed[T](self, engine: Any, values: dict[str, T]) -> dict[str, T]:
        """Values under our names of parameters. The pad has none, since it is not the user's."""
        ours = {id(one): name for name, one in reversed(self.parameters.items())}
        named = engine.network.named_parameters()
        return {ours[id(p)]: values[name] for name, p in named if name in values and id(p) in ours}

    def unused(self) -> list[str]:
        """The trained parameters that some backward pass has not reached."""
        found = (self._renamed(one, dict.fromkeys(names)) for one, names in self._unused.items())
        return [*chain(*found)]

    def squares(self) -> dict[str, float]:
        """The squared norm of each parameter's latest gradient."""
        engines = self.engines.values()
        found = (self._renamed(one, one.parameter_squares()).items() for one in engines)
        return dict(chain(*found))

    def held(self, batches: Sequence[Any]) -> dict[str, Tensor]:
        """The tensors that exist before a step on ``batches``, by words for them."""
        held: dict[str, Tensor] = {
            f"the parameter {name}": one for name, one in self.parameters.items()
        }
        for module, prefix in self.names.items():
            own = module.named_buffers(recurse=False)
            held |= {f"the buffer {prefix}.{name}": one for name, one in own}
        return held | {f"input {i} of the batch": one for i, one in enumerate(tensors_in(batches))}

    @property
    def _source(self) -> Any:
        trainer = self.trainer
        return trainer.data if isinstance(trainer, VAETrainer) else trainer.latents

    def batches(self, step: int) -> list[Any]:
        """What the trainer reads in a step."""
        own = self.trainer.micro_batches
        items = self._source.iterate(step, own, rollbacks=self.rollbacks)
        return [*islice(items, 1 if isinstance(self.trainer, VAETrainer) else len(own))]

    def step(self, step: int, batches: Sequence[Any], config: Training) -> dict[str, Tensor] | None:
        """Take a step on ``batches``, with the learning rates and the GAN's start of ``config``."""
        with (
            overridden(self._source, iterate=lambda *_, **__: cycle(batches)),
            overridden(self.trainer, config=config),
        ):
            self.trainer.start(step, rollbacks=self.rollbacks)
            return self.trainer.step(step)

    def different_steps(self) -> Iterator[int]:
        """Early steps of different shapes. The first has the most frames, and withholds fewest."""
        trainer, kinds = self.trainer, dict[tuple[Any, ...], int]()
        if not isinstance(trainer, VAETrainer):
            return iter(range(min(2, self.config.steps)))
        for step in range(min(SEARCHED_STEPS, self.config.steps)):
            draw = schedule_in(trainer).draw(step, 0)
            shape = draw.bucket.frames, draw.bucket.height, draw.bucket.width
            positions = tuple(draw.positions.tolist())
            draws = Draws(
                self.config.seed, positions, draw.micro_batch_position, draw.step_position
            )
            mask = draw_mask(trainer.config.objective, Grid.of(trainer.backbone, shape), draws)
            dropped = int(torch.as_tensor(mask.dropped).sum())
            kinds.setdefault((-shape[0], dropped, shape), step)
        first, *others = (kinds[kind] for kind in sorted(kinds))
        return iter([first, *others[::-1]][:MOST_KINDS])  # single frames are the likeliest to fail
