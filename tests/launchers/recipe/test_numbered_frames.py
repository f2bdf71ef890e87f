"""Each size's own pipeline, reduced, on videos whose frames show their own number."""

import json
import shlex
from collections import defaultdict
from pathlib import Path

import numpy as np
import pytest

from launchers import cli
from launchers.jobs.command import StageCommand
from launchers.pipelines.costs import Place, job_costs
from launchers.pipelines.pipeline import model_commands
from pvvae.data.clips import TrainingClips
from pvvae.data.held_out import HeldOutClips
from pvvae.data.shards.index import ShardIndex
from pvvae.data.video.pixels import to_uint8
from pvvae.evaluate.clip_set import EvaluationClips
from tests.launchers.recipe.conftest import configs_of, paper
from tests.pvvae.metrics.small_i3d import small_i3d
from tests.stages.flat_project import clips, train
from tests.support.numbered import numbers_in, write_numbered

pytestmark = pytest.mark.usefixtures("group")

LENGTH = 110
NARROW = {
    "vit": ["backbone.width=32", "backbone.heads=1"],
    "cnn": [
        *(f"backbone.{half}_channels=[4,4,8,16,32]" for half in ("encoder", "decoder")),
        "backbone.head_dim=16",
        "backbone.latent_channels=16",
    ],
}
REDUCED = [  # widths, pixels, batches and steps
    *("denoiser.width=32", "denoiser.heads=1", "discriminator.channels=4"),
    *(f"{section}{side}=32" for section in ("", "held_out.") for side in ("height", "width")),
    "data.buckets=[{frames: 17, height: 32, width: 32, batch: 1}]",
    "images.data.buckets=[{frames: 1, height: 32, width: 32, batch: 2}]",
    *("data.slots=1", "slots=1", "batch=2", "generate.num=2", "evaluate_reconstruction.num=2"),
    *("steps=2", "generate.sampler.steps=2"),
]
PREPARE = ["processes=1", "keep_cuts=true", "keep_copies=true", "held_out_fraction=0.25"]


@pytest.fixture
def read(monkeypatch):
    """The clips that reach the training process, as (video, frame numbers), by their reader."""
    found, iterate = defaultdict(list), TrainingClips.iterate

    def batches(self, *args, **options):
        for step in iterate(self, *args, **options):
            found[TrainingClips] += [numbers_in(clip) for one in step for clip in to_uint8(one.x)]
            yield step

    monkeypatch.setattr(TrainingClips, "iterate", batches)
    for reader in (HeldOutClips, EvaluationClips):

        def with_facts(self, i, frames, reader=reader, original=reader.with_facts):
            found[reader].append(numbers_in(frames))
            return original(self, i, frames)

        monkeypatch.setattr(reader, "with_facts", with_facts)
    with small_i3d():
        yield found


def long(*values):
    return pytest.param(*values, marks=pytest.mark.matrix)


@pytest.mark.parametrize(
    ("size", "network", "rate", "step", "starts"),
    [
        ("small", "vit", "data.fps=10", 3, (0, 51)),
        long("tiny", "vit", "fps=10", 3, (0, 51)),
        long("tiny", "cnn", "frame_stride=2", 2, (0, 33, 66)),
        long("base", "cnn", "data.frame_stride=2", 2, (0, 33, 66)),
        long("full", "vit", "seed=0", 1, range(0, 86, 17)),
    ],
)
def test_every_stage_reads_its_frames_and_the_export_gives_the_scored_samples(
    size, network, rate, step, starts, read
):
    from pvvae.diffusers import PVPipeline

    write_numbered("videos", [LENGTH] * 4, fps=30)
    words = [*NARROW[network], *REDUCED, *(f"prepare.{word}" for word in PREPARE), rate]
    pipeline = paper("videos=videos", f"size={size}", *words, network=network)
    assert not pipeline.problems
    table = {one.job.plain.get("stage"): one.use for one in job_costs(pipeline, Place(device=None))}
    seen = {}
    for job in pipeline.jobs:
        if isinstance(job.command, StageCommand):
            train(str(job.command.config.with_suffix("")), *job.command.overrides)
            seen[job.plain["stage"]] = read.copy()
            read.clear()
        else:
            assert cli.main(job.command.words) == 0

    sources = ShardIndex.open(configs_of(pipeline)["extract_latents"].train).column("source")
    training = {int(name[:1]) for name in sources}
    windows = {(v, tuple(range(s, s + 17 * step, step))) for v in range(4) for s in starts}
    learned = {clip for clip in windows if clip[0] in training}
    assert len(seen["image_pretrain"][TrainingClips]) >= table["image_pretrain"].drawn == 4
    for stage in ("predictive", "decoder_finetune"):
        drawn, validated = seen[stage][TrainingClips], set(seen[stage][HeldOutClips])
        assert drawn and all(v in training and set(np.diff(n)) == {step} for v, n in drawn)
        assert validated & (windows - learned) and validated <= windows
    for stage in ("predictive", "decoder_finetune", "latte"):
        facts = json.loads((pipeline.folder / stage / "data.json").read_text())
        assert (table[stage].clips, table[stage].drawn) == (len(learned), facts["drawn"])
    encoded = seen["extract_latents"][HeldOutClips]
    assert set(encoded) == windows
    assert sum(clip in learned for clip in encoded) == table["extract_latents"].drawn
    rebuilt = set(seen["evaluate_reconstruction"][EvaluationClips])
    assert len(rebuilt) == 2 and rebuilt <= windows - learned
    real = seen["evaluate_generation"][EvaluationClips]
    assert len(real) == 4 and all(set(np.diff(numbers)) == {step} for _, numbers in real)
    assert sum(video in training for video, _ in real) == 2
    assert set(seen["evaluate_generation"][HeldOutClips]) == learned  # searched for copies
    page = Path(pipeline.result).read_text()
    assert "Held-out FVD" in page and "nearest training clip" in page

    Path("videos/0.mp4").rename("IN.mp4")
    for command in model_commands(pipeline):
        assert cli.main(shlex.split(command)[1:]) == 0
    exported = PVPipeline.from_pretrained(pipeline.folder / "generator")
    made = exported(num_videos=2, seed=0, output_type="uint8")
    assert np.abs(made.frames - clips(pipeline.folder / "samples").astype(int)).max() <= 1
    assert made.fps == 30 / step
