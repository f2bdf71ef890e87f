"""Generate videos: the denoiser turns noise into latents, and the VAE decodes them."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Literal

import torch
from torch import Tensor

from arch.interface import Backbone, Denoiser, PeerConfig
from arch.ranges import Count, Length, Number, Pixels, TileKey
from pvvae import distributed
from pvvae.autoencoder.tiling import with_tile_key
from pvvae.config import check_ranges
from pvvae.data.held_out import HeldOutClips, held_out_clips
from pvvae.data.latents.clip_timing import stored_rate
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.denoiser.beginnings import (
    Beginnings,
    FileBeginnings,
    ShardBeginnings,
    is_same_rate,
    media_files,
)
from pvvae.denoiser.generator import Generator, class_choices, continued_label, open_generator
from pvvae.denoiser.rectified_flow import SamplerConfig
from pvvae.denoiser.rollout import check_frame, check_room, frames_of, window_shape
from pvvae.denoiser.samples import (
    FIRSTS,
    LABELS,
    PROMPTS,
    Shown,
    clip_path,
    read_sample,
    show_samples,
)
from pvvae.denoiser.sampling import Done, Generation, Labels, Prompts, training_prompts
from pvvae.distributed.micro_batches import check_sharing, check_sp_groups
from pvvae.engine import KernelFlags, compile_whole, share_clips
from pvvae.errors import ConfigError, said_of
from pvvae.evaluate import nearest_clips
from pvvae.evaluate.nearest_clips import LearnedClips
from pvvae.files import write_array, write_json
from pvvae.pretrained.vae_source import check_trained
from pvvae.run.fingerprints import digest_of
from pvvae.run.folder import is_begun
from pvvae.run.interface import Input, Interface
from pvvae.run.items import BackgroundWorker, ResumableItems
from pvvae.run.progress import say
from pvvae.run.run import Run, RunConfig


@Interface(
    inputs={
        "latte": Input("generator"),
        "vae": Input("weights"),
        "first": Input("clips"),
        "nearest": Input("clips"),
    },
    output="samples",
)
@dataclass(frozen=True, kw_only=True)
class Config(RunConfig):
    """Sample i depends only on (seed, i), so any number of processes makes the same videos."""

    latte: str
    """The generator: a run of stage latte, its export, or ``box:NAME`` for a bundled model."""
    vae: str | PeerConfig | None = None
    """The VAE that decodes, such as a decoder_finetune; null is the one that made the latents."""
    average: bool = True
    """Use the EMA weights, if the run kept them; false uses the weights of its last step."""
    num: Count = 2048
    """Number of videos to generate (section 4.1)."""
    batch: Count = 16
    """Samples per batch. Batches do not depend on the number of processes."""
    sampler: SamplerConfig = SamplerConfig()
    precision: Literal["fp32", "bf16"] = "fp32"
    """The denoiser's compute precision; the sampler's state is always fp32."""
    tf32: bool | None = None
    """On a GPU, run float32 products and convolutions in TF32; null is true."""
    compile: bool = False
    """Compile the denoiser, with CUDA graphs on a GPU. This takes a minute at the start, and again
    if the last batch is smaller. Results differ in the last bits."""
    classes: tuple[str, ...] = ()
    """Class names to draw from; none means all."""
    class_shares: Literal["data", "equal"] = "data"
    """How often each class is drawn: as often as in the training data, like the real clips that FVD
    compares the samples with, or equally often, as in Latte's public code and before pvvae 0.4."""
    prompts: tuple[str, ...] = ()
    """Text prompts that the samples cycle through, for a generator trained with text; an empty list
    uses captions of its training clips, or with ``first`` each clip's own caption."""
    negative_prompt: str = ""
    """Negative prompt for classifier-free guidance."""
    formats: tuple[Shown, ...] = ("sheet",)
    """Formats to write to samples/: mp4, gif or a folder of PNG frames for each sample, and a
    contact sheet of the first ones. The arrays for evaluation are always written to clips/."""
    frames: Length | None = None
    """Length of the videos; null is the training length."""
    height: Pixels | None = None
    """Frame height in pixels; null is the training height."""
    width: Pixels | None = None
    """Frame width in pixels; null is the training width."""
    tile: TileKey = "auto"
    """Decode in tiles of this many pixels. ``trained`` takes the size of a Transformer VAE's
    training crops, and ``windows`` attends in windows of that size instead. ``auto`` decodes
    as the latents were encoded, or at another size with tiles where they help. null decodes whole
    frames."""
    known: Number = 0
    """Number of latent frames that each window takes from the previous one in an autoregressive
    rollout; 0 generates the whole video at once. The windows have the training length, and a
    rollout needs a denoiser trained with ``history``."""
    first: str | None = None
    """What the samples continue: shards, a video, an image, or a folder of videos and images; null
    starts from noise. Sample i takes clip or file i, and its class if the denoiser knows it."""
    from_end: bool = False
    """Continue the files in ``first`` from their last frames instead of their first."""
    nearest: str | None = None
    """Shards of the training clips, in which to search for the samples' nearest neighbours as a
    memorisation check. The report then shows the first samples beside their nearest clips, and says
    whether they are copies."""
    sequence_parallel: Count = 1
    """Number of consecutive processes that split the tokens of each batch, for long videos."""

    def __post_init__(self) -> None:
        if self.vae is not None:
            check_trained(self.vae)
        check_ranges(self)
        check_frame(self.height or 1, self.width or 1)
        if self.compile and self.sequence_parallel > 1:
            raise ConfigError("compile: not possible with sequence_parallel; set compile=false")
        if len(set(self.classes)) < len(self.classes):
            twice = next(name for name in self.classes if self.classes.count(name) > 1)
            raise ConfigError(f"classes: {twice!r} is named twice; name each class once")
        if self.first is not None and not self.known:
            raise ConfigError("first: needs known >= 1, the number of groups to condition on")
        if self.from_end and self.first is None:
            raise ConfigError("from_end: needs first, the videos to continue")

    def check(self, processes: int) -> None:
        check_sp_groups(processes, sp_size=self.sequence_parallel)


def run(config: Config) -> None:
    """Generate the samples that are still missing: RUN/clips/000000.npy, uint8 (T, H, W, C)."""
    config.check(distributed.world_size())
    generator = open_generator(config.latte)
    choices = class_choices(generator, config.classes)
    with Run(config, stage="generate") as record:
        if record.finished:
            return
        maker, background = _Maker(config, generator, choices), BackgroundWorker()
        blocks = [
            range(first, min(first + config.batch, config.num))
            for first in range(0, config.num, config.batch)
        ]
        left = ResumableItems(
            record,
            blocks,
            kept=lambda block: all(clip_path(record.folder, i).exists() for i in block),
            clips=len,
            settle=background.settle,
            sp_size=config.sequence_parallel,
        )
        with KernelFlags(tf32=config.tf32 is not False).applied():
            for block in left:
                decode = maker.begin(block, done=left.part)
                # All ranks of a sequence-parallel group have the same result, so one writes it.
                if distributed.rank() % config.sequence_parallel == 0:
                    background.submit(partial(_write, decode, record.folder, block))
        _conclude(record, config, generator, maker)


def _write(decode: Callable[[], Tensor], run: Path, block: range) -> None:
    with torch.inference_mode():
        clips = to_uint8(decode())
    for i, clip in zip(block, clips, strict=True):
        write_array(clip_path(run, i), clip)


class _Maker:
    """Loads the networks and the given frames, and generates batches of samples."""

    def __init__(self, config: Config, generator: Generator, choices: list[int]) -> None:
        self._config, device = config, distributed.device()
        source, vae = generator.vae_with_source(config.vae)
        backbone, scale = vae.backbone.to(device), generator.scale
        shape = window_shape(
            backbone,
            scale,
            frames=config.frames,
            height=config.height,
            width=config.width,
            known=config.known,
        )
        frame = shape[2] * backbone.stride.space, shape[3] * backbone.stride.space
        tile = generator.facts.tile_for(config.tile, shape[2:])
        backbone = with_tile_key(vae, source, tile, frame=frame).backbone
        generator.check_groups(shape[1], backbone, key="frames")
        if config.known:
            generator.check_history(key="known" if config.first is None else "first")
        if config.first is None and generator.facts.history == 1:
            say(
                f"{config.latte}: has only learned to continue videos (history: 1), so expect poor "
                "samples from noise; give it a beginning with --first, or first= in a config"
            )
        self._frames = config.frames or frames_of(scale.shape[1], backbone)
        self.training_clips = _training_clips(config, generator, backbone, shape, self._frames)
        self.first = _beginnings(config, generator, backbone, shape, frames=self._frames)
        given = None if self.first is None else _own_labels(config, generator, self.first)
        clips = generator.facts.class_clips if config.class_shares == "data" else ()
        self.labels = Labels(seed=config.seed, choices=choices, clips=clips, given=given)
        if config.class_shares == "data" and not clips and given is None and len(choices) > 1:
            say(
                f"{config.latte}: does not know how many training clips each class had, so classes "
                "are drawn equally often"
            )
        self.prompts = _prompts(config, generator, self.first)
        dtype = torch.bfloat16 if config.precision == "bf16" else torch.float32
        self._generation = Generation(
            denoiser=_denoiser(config, generator).to(device, dtype),
            dtype=dtype,
            backbone=backbone,
            scale=scale,
            shape=shape,
            sampler=config.sampler,
            labels=self.labels,
            seed=config.seed,
            device=device,
            history_groups=generator.facts.history_groups,
            prompts=self.prompts,
        )
        batch = min(config.batch, config.num)
        self._generation.check_memory(batch, frames=self._frames, remedy="num or batch")
        if config.known:
            counts = {config.known} if self.first is None else self.first.group_counts(config.num)
            for count in sorted(counts):
                generator.say_if_unlearned(count, backbone)

    def begin(self, block: range, *, done: Done) -> Callable[[], Tensor]:
        """Generate latents, and return a function that decodes them to (B, 3, T, H, W).

        A rollout decodes window by window, so its function only returns the finished video.
        """
        first, known = self.first, self._config.known
        firsts = None if first is None else [to_pixels(first.frames(i)) for i in block]
        return self._generation.videos(block, firsts, frames=self._frames, known=known, done=done)


def _denoiser(config: Config, generator: Generator) -> Denoiser:
    """Load the denoiser, with sequence parallelism or compilation if configured.

    Raises:
        ConfigError: if it does not support the sequence parallelism or the guidance.
    """
    denoiser = generator.denoiser(average=config.average)
    if config.sampler.guidance != 1:
        generator.check_guidance(key="sampler.guidance")
    check_sharing(denoiser, sp_size=config.sequence_parallel)
    share_clips(denoiser, sp_size=config.sequence_parallel)
    if config.compile:
        compile_whole(denoiser)
    return denoiser


def _beginnings(
    config: Config,
    generator: Generator,
    backbone: Backbone,
    shape: tuple[int, int, int, int],
    *,
    frames: int,
) -> Beginnings | None:
    """The frames that the samples continue, if ``first`` is set.

    Raises:
        ConfigError: if a file cannot be read, or clips are too few, too short or too small.
    """
    if config.first is None:
        return None
    facts, seen = generator.facts, frames_of(config.known, backbone)
    check_room(frames, given=seen)
    height, width = (cells * backbone.stride.space for cells in shape[2:])
    if (found := media_files(config.first)) is not None:
        media, others = found
        if others:
            say(f"first: {len(others)} files are neither videos nor images, such as {others[0]}")
        files = FileBeginnings(
            files=media,
            facts=facts,
            wanted=seen,
            group=backbone.stride.time,
            size=(height, width),
            from_end=config.from_end,
        )
        files.say_rates(config.num)
        return files
    if config.from_end:
        raise ConfigError(f"from_end: needs video files, and {config.first} has shards")
    clips = held_out_clips(
        config.first,
        frames=seen,
        height=height,
        width=width,
        stride=facts.frame_stride,
        fps=facts.fps,
    )
    if len(clips) < config.num:
        raise ConfigError(
            f"first: {config.first} has {len(clips)} clips, num asks for {config.num}; set "
            f"num={len(clips)} or fewer"
        )
    rate, own = None if facts.fps else stored_rate(clips.index), facts.playback_fps
    if rate and own and not is_same_rate(rate / facts.frame_stride, own):
        say(
            f"first: {config.first} gives {rate / facts.frame_stride:.4g} frames a second and the "
            f"generator has learned {own:.4g}, so motion has another speed; name the videos instead"
        )
    return ShardBeginnings(clips, groups=config.known)


def _training_clips(
    config: Config,
    generator: Generator,
    backbone: Backbone,
    shape: tuple[int, int, int, int],
    frames: int,
) -> HeldOutClips | None:
    """The clips of ``nearest``, at the shape of the samples."""
    if config.nearest is None:
        return None
    facts, space = generator.facts, backbone.stride.space
    with said_of("nearest"):
        learned = LearnedClips(
            train=config.nearest,
            frame_stride=facts.frame_stride,
            fps=facts.fps,
            clip_step=nearest_clips.clips_learned_by(Path(config.latte)).clip_step,
        )
        return learned.searched((frames, shape[2] * space, shape[3] * space))


def _prompts(config: Config, generator: Generator, first: Beginnings | None) -> Prompts | None:
    """The prompts of the samples; None for a generator without text that is given none."""
    if generator.facts.text is None and not (config.prompts or config.negative_prompt):
        return None
    generator.text_config(key="prompts")
    texts: Sequence[str] = config.prompts
    if not texts and first is None:
        texts = training_prompts(Path(config.latte), num=config.num, seed=config.seed)
    elif not texts and isinstance(first, ShardBeginnings):
        texts = [first.clips.sample(i).caption for i in range(config.num)]
    is_new = not is_begun(Path(config.run))  # one that has begun is finished as it was asked for
    if is_new and len(config.prompts) > config.num:
        raise ConfigError(
            f"prompts: {config.num} samples would take only the first of {len(texts)} prompts; set "
            f"num to {len(texts)} or more, or give fewer prompts"
        )
    prompts = Prompts(
        encoder=generator.text_encoder(distributed.device()),
        texts=texts[: config.num] or [""],
        negatives=[config.negative_prompt],
    )
    if is_new:
        prompts.check_guidance(config.sampler.guidance, key="the guidance")
    prompts.say_losses()
    return prompts


def _own_labels(config: Config, generator: Generator, first: Beginnings) -> list[int]:
    """The label of each sample that continues a clip."""
    return [
        continued_label(generator, first.class_of(i), asked=config.classes, where=first.name(i))
        for i in range(config.num)
    ]


def _conclude(record: Run, config: Config, generator: Generator, maker: _Maker) -> None:
    """Write the labels, the exported videos and metrics.jsonl, and finish the run."""
    if maker.training_clips is not None:
        first = range(min(config.num, nearest_clips.SAMPLES))
        made = [read_sample(clip_path(record.folder, i)) for i in first]
        found = nearest_clips.write_nearest(record.folder, made, maker.training_clips)
        said = nearest_clips.copies_sentence(found, balls=maker.training_clips.index.holds_balls)
        say(f"{record.folder / 'samples'}: {said}")
    if distributed.is_main():
        names, numbers = (*generator.classes, ""), range(config.num)  # the null label is last
        write_json(record.folder / LABELS, [names[maker.labels.of(i)] for i in numbers])
        if maker.prompts is not None:
            write_json(record.folder / PROMPTS, [maker.prompts.of(i) for i in numbers])
        if isinstance(maker.first, FileBeginnings):
            write_json(record.folder / FIRSTS, [maker.first.name(i) for i in numbers])
        out = record.folder / "samples"
        show_samples(record.folder, config.formats, out=out, fps=generator.fps)
    line = {"step": 0, "kind": "samples", "clips": config.num, "times": {}}
    if maker.labels.is_uneven:  # for the protocol of evaluate_generation
        line["class_shares"] = config.class_shares
    if maker.prompts is not None:
        given = digest_of([config.prompts, config.negative_prompt])[:12]
        line["prompts"] = given if config.prompts or config.negative_prompt else "captions"
    record.write_metrics([line])
    record.finish({"clips": config.num})
