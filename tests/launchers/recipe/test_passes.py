"""Plans count overlapping clips, and the warning about memorising counts distinct footage."""

from pathlib import Path

import pytest

from launchers import cli
from launchers.jobs.preparation import preparation_of
from launchers.planned_items import planned_items
from launchers.recipe.passes import data_use, memorising_warning
from pvvae.plan.plan import Machines
from pvvae.training.monitoring.gpus import DEVICES
from tests.launchers.recipe.conftest import configs_of, paper, write_videos


@pytest.mark.parametrize(("store", "starts"), [("frames", 9), ("video", 10), ("file", 10)])
def test_a_plan_counts_overlapping_clips_before_and_after_the_preparation(store, starts):
    write_videos(count=4, frames=70)
    words = ["videos=videos", "size=tiny", "frame_stride=2", "clip_step=4", "latte.steps=9000"]
    pipeline = paper(*words, f"prepare.store={store}", "prepare.held_out_fraction=0.25")
    configs, prepare = configs_of(pipeline), pipeline.commands[0].words
    latents, latte = configs["extract_latents"], configs["latte"]
    earlier = {Path(config.run).absolute(): config for config in configs.values()}
    earlier[Path(latents.train).absolute()] = preparation_of(pipeline.commands[0]).clips
    before = data_use(latte, earlier)
    assert cli.main([*prepare, "--processes", "1"]) == 0
    use, clips = data_use(latte, earlier), 3 * starts
    assert use == before and (use.clips, use.overlapping) == (6, clips)
    assert use.cells == (f"{clips}", f"{use.drawn / clips:,.0f}")
    assert f"{use.drawn / 6:,.0f} passes over 6 distinct clips" in memorising_warning({"x": use})
    machines = Machines(nodes=1, gpus=1, device=next(iter(DEVICES.values())), fraction=0.4)
    plan = planned_items(latents, Path("latents.yaml"), machines, earlier)
    assert plan.count == clips * latents.copies + 2
