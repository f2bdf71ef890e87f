"""A study's remaining time follows the sizes of the runs that are left."""

from dataclasses import replace

import pytest

from launchers.studies.show import estimate, size_of
from pvvae.config import read_yaml
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.study.runs.journal import Attempt


def test_each_run_is_scaled_from_the_finished_ones_nearest_in_size(ask, plain):
    plain["factors"] = {"steps": {str(n): {"vae": {"steps": n}} for n in (10, 100, 200)}}
    plain["claims"] = []
    asked = ask(seeds=[0])
    tasks = {t.plain["steps"]: t for t in asked.expansion.tasks.values() if t.stage == "vae"}

    def finish(steps, minutes):
        task = tasks[steps]
        told = {"address": task.address, "stage": "vae", "run": str(task.folder), "machine": ""}
        asked.journal.add(Attempt(**told, seconds=60.0 * minutes))

    assert "is estimated once" in estimate(asked, [tasks[200]], at_once=1)
    finish(10, minutes=2)
    assert "about 40 min" in estimate(asked, [tasks[200]], at_once=1)
    finish(100, minutes=11)
    assert "about 22 min" in estimate(asked, [tasks[200]], at_once=1)


def test_an_estimate_names_the_stages_that_it_leaves_out(ask):
    asked = ask()
    first, *left = asked.expansion.tasks.values()
    told = {"address": first.address, "stage": first.stage, "run": str(first.folder), "machine": ""}
    asked.journal.add(Attempt(**told, seconds=10.0))
    assert estimate(asked, left, at_once=2).endswith("about 1 min plus the unknown time of vae")


def test_a_wider_network_counts_for_more_and_a_branch_only_for_its_cooldown(ask):
    task = next(iter(ask().expansion.tasks.values()))
    network = read_yaml(SHIPPED_CONFIGS / "vit/backbone.yaml")["backbone"]

    def size(**keys):
        return size_of(replace(task, plain={**task.plain, "steps": 100, **keys}))

    wider = network | {key: 2 * network[key] for key in ("width", "heads") if key in network}
    assert 3 < size(backbone=wider) / size(backbone=network) < 4.1
    cooling = {"schedule": "cooldown"}  # a task omits its share, which is 0.2 by default
    assert size(optimizer=cooling, branch="$trunk") == pytest.approx(0.2 * size(optimizer=cooling))
