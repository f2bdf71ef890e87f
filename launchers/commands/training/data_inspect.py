"""``pvvae data inspect``: a page about the contents of shards, and what a stage makes of them."""

import argparse
import shlex
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from launchers.arguments import add_command, add_overrides, add_page_folder, folder_anywhere
from launchers.outputs import add_overwrite, claim_folder
from launchers.shipped_configs import config_named
from pvvae.addresses import is_remote
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.data.clips import DataConfig
    from pvvae.data.schedule import MoreData
    from pvvae.data.shards.index import ShardIndex
    from pvvae.pages.html_shell import Section
    from pvvae.plan.compute import MicroBatchFlops
    from pvvae.plan.stage import Stage
    from pvvae.report.data_set import PricedBucket
    from pvvae.vae.config import VAETrainingConfig

MORE = """\
examples:
  pvvae data inspect data/lapped_cpu
  pvvae data inspect data/lapped_cpu --config configs/lapped/cpu/vae.yaml    which clips it can use
  pvvae data inspect runs/vit_base                       what its predictive stage is fed
  pvvae data inspect runs/vit_base data.min_scale=0.5    what it would be fed
  pvvae data inspect s3://bucket/mine/train

The page shows clips, lengths, sizes, rates, aspects, classes, captions, cuts, black bars, repeated
frames, what looks the same, and what was left out and why. It is written to OUT/index.html.
With a run or a config, it opens with the stage's clips: their crops, flips and withheld frames.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    inspect = add_command(
        commands,
        "inspect",
        help="write an HTML report of a data set",
        more=MORE,
        run=_run,
        made="{out}/index.html",
        then=("pvvae configs", "pvvae train CONFIG {sides}"),
    )
    inspect.add_argument(
        "folder",
        type=folder_anywhere,
        metavar="FOLDER",
        help="folder of prepared clips, or its URL; or a stage's run or config",
    )
    add_overrides(inspect)
    inspect.add_argument(
        "--config",
        type=config_named,
        metavar="CONFIG",
        help="training config; the report shows which clips fit its buckets",
    )
    add_page_folder(inspect, "inspected")
    add_overwrite(inspect)


def _run(arguments: argparse.Namespace) -> int:
    made_by = f"pvvae data inspect of {_place(arguments.folder)}"
    claim_folder(arguments.out, made_by, names=["index.html"], overwrite=arguments.overwrite)

    from pvvae.report.data_set import data_facts_of, write_page

    config, shards = _stage_and_shards(arguments)
    folders = {Path(folder).name: folder for folder in _sides(shards)}
    arguments.sides = shlex.join(
        f"data.{'held_out' if name == 'held_out' else 'train'}={folder}"
        for name, folder in folders.items()
    )
    parts = [data_facts_of(folder, name=name) for name, folder in folders.items()]
    for part in parts:
        for line in (part.captions, *part.flaws):
            print(f"{part.name}: {line}")
    if config is None:
        print(write_page(parts, arguments.out))
        return 0
    arguments.then = ("pvvae train {config} {sides}",) if arguments.config else ()
    fed = _fed(config, parts[0].index)
    if not hasattr(config, "data"):
        print(write_page(parts, arguments.out, above=fed))
        return 0
    data, buckets, balance = _priced(config)
    page = write_page(
        parts,
        arguments.out,
        buckets=buckets,
        balance=balance,
        stride=data.frame_stride,
        fps=data.fps,
        folders=_mixed(data, parts[0].index),
        above=fed,
    )
    print(page)
    return 0


def _stage_and_shards(arguments: argparse.Namespace) -> tuple[Any, Path | str]:
    """The config of the stage that is named, if any, and the shards to inspect."""
    from pvvae.run.fingerprints import path_in_run
    from pvvae.run.folder import is_run

    named, path = config_named(str(arguments.folder)), arguments.config
    run = next(filter(is_run, (named, named / "predictive")), None)
    if path is None and (run or named.suffix in (".yaml", ".yml")):
        path = run / "config.yaml" if run else named
    if path is None:
        if arguments.overrides:
            raise ConfigError(f"{arguments.overrides[0]}: needs a stage; name one with --config")
        return None, arguments.folder

    from pvvae.vae.config import VAETrainingConfig
    from stages import extract_latents, program

    if run and arguments.config is None:
        config = program.stored_config(run, arguments.overrides)
    else:
        _, config = program.load(path, arguments.overrides)
    latents = getattr(config, "latents", None)
    if isinstance(latents, str) and is_run(source := Path(path_in_run(path.parent, latents))):
        print(f"{path.parent}: learns the latents of the clips that {source} has encoded")
        run, config = source, program.stored_config(source)
    if not isinstance(config, VAETrainingConfig | extract_latents.Config):
        raise ConfigError(
            f"{path}: has no buckets of clips; name a config that trains a VAE or extracts latents"
        )
    if arguments.config is not None:
        return config, arguments.folder
    train = config.data.train if isinstance(config, VAETrainingConfig) else config.train
    return config, path_in_run(run, train) if run and not is_remote(train) else train


def _fed(config: Any, shown: ShardIndex) -> list[Section]:
    """The section with the clips that the stage takes from the inspected data, if it can."""
    from pvvae.report.fed_clips import SHOWN, FedClip, fed_section, training_clips

    try:
        if hasattr(config, "data"):
            data = replace(config.data, train=_mixed(config.data, shown)[0][0].train, held_out=None)
            return [fed_section(list(training_clips(replace(config, data=data))))]
        read = replace(config, train=shown.where).preview(SHOWN)
        return [fed_section([FedClip(frames=one.frames, caption=one.key) for one in read])]
    except ConfigError as error:
        print(f"the stage's clips cannot be shown: {error}")
        return []


def _sides(folder: Path | str) -> list[Path | str]:
    """The subfolders ``train`` and ``held_out`` of a local folder, or else the folder itself."""
    if is_remote(folder):
        return [folder]
    sides = [Path(folder) / name for name in ("train", "held_out")]
    return [side for side in sides if side.is_dir()] or [folder]


def _place(folder: Path | str) -> str:
    """The canonical form of a folder's path or URL."""
    return str(folder).rstrip("/") if is_remote(folder) else str(Path(folder).resolve())


def _priced(config: VAETrainingConfig) -> tuple[DataConfig, list[PricedBucket], str]:
    """A config's data section, its buckets with their FLOPs, and a sentence on load balance."""
    from pvvae.plan.compute import micro_batch_flops
    from pvvae.plan.stage import stage_of
    from pvvae.report.data_set import PricedBucket
    from stages import decoder_finetune

    freeze = isinstance(config, decoder_finetune.Config)
    stage = stage_of(config, freeze_encoder=freeze, processes=config.sequence_parallel)
    flops = [micro_batch_flops(stage, bucket) for bucket in stage.buckets]
    buckets = [
        PricedBucket(bucket, of.total) for bucket, of in zip(stage.buckets, flops, strict=True)
    ]
    return config.data, buckets, _balance(stage, flops) if stage.micro_batches > 1 else ""


def _balance(stage: Stage, flops: list[MicroBatchFlops]) -> str:
    """A sentence on the load balance if each sequence-parallel group has one micro-batch."""
    from pvvae.plan.compute import step_flops
    from pvvae.report.data_set import balance

    processes = stage.micro_batches * stage.sp_size
    own, one_bucket = (
        step_flops(each, flops, processes=processes).most_over_mean(processes=processes)
        for each in (stage, replace(stage, bucket_per="step"))
    )
    return balance(own, one_bucket=one_bucket)


def _mixed(data: DataConfig, shown: ShardIndex) -> list[tuple[MoreData, ShardIndex]]:
    """The config's training folders, each with its index. The inspected data set ``shown`` replaces
    ``data.train``, unless it is already one of the folders.

    Raises:
        ConfigError: if one of the others has no shards.
    """
    from pvvae.data.schedule import MoreData
    from pvvae.data.shards.index import ShardIndex

    own, here = (
        [MoreData(train=data.train, weight=data.weight), *(data.more or ())],
        _place(shown.where),
    )
    if all(_place(folder.train) != here for folder in own):
        own[0] = MoreData(train=shown.where, weight=data.weight)
    return [
        (folder, shown if _place(folder.train) == here else ShardIndex.open(folder.train))
        for folder in own
    ]
