"""Each job asks for the part of the options that it uses."""

import pytest

from launchers.jobs.command import ConsoleCommand
from launchers.slurm import resources
from launchers.slurm.client import minutes_of
from launchers.slurm.resources import over_defaults, with_memory

PAPER = {"nodes": 2, "gpus-per-node": 8, "cpus-per-task": 40, "time": "1-00:00:00", "account": "a"}


def for_command(slurm, words):
    return resources.for_command(slurm, ConsoleCommand(words=tuple(words)))


@pytest.fixture(autouse=True)
def _no_exported_processes(monkeypatch):
    monkeypatch.delenv("PVVAE_PROCESSES", raising=False)


@pytest.mark.parametrize(
    ("plain", "hours", "changed"),
    [
        ({"stage": "latte", "steps": 9}, None, {}),
        ({"stage": "latte", "steps": 9}, 4.2, {"time": "0-09:30:00"}),
        ({"stage": "latte", "steps": 9}, 40.0, {}),
        ({"stage": "generate"}, 0.4, {"nodes": 1, "time": "0-02:00:00"}),
        ({"stage": "generate", "sequence_parallel": 16}, None, {}),
        (
            {"stage": "evaluate_generation"},
            None,
            {"nodes": 1, "gpus-per-node": 1, "cpus-per-task": 5, "time": "0-04:00:00"},
        ),
    ],
)
def test_a_stage_gets_no_more_than_it_uses(plain, hours, changed):
    assert resources.for_stage(PAPER, plain, processes=None, hours=hours) == (PAPER | changed, None)


def test_speed_is_measured_by_one_process_even_on_a_whole_node():
    whole = PAPER | {"exclusive": True}
    own, processes = resources.for_stage(whole, {"stage": "measure_training"}, processes=None)
    assert (own["nodes"], own["gpus-per-node"], processes) == (1, 8, 1)


@pytest.mark.parametrize(
    ("name", "asked", "one"),
    [
        ("gpus-per-node", "h100:8", "h100:1"),
        ("gres", "gpu:a100:4,scratch:100", "gpu:a100:1,scratch:100"),
        ("gpus", 16, 1),
    ],
)
def test_gpus_may_be_asked_for_in_any_of_sbatchs_ways(name, asked, one):
    slurm = {"nodes": 2, name: asked, "mem-per-gpu": "64G", "gpu-bind": "closest"}
    assert for_command(slurm, ["probe", "flow"])[name] == one
    own = for_command(slurm, ["report"])
    assert own.keys() == {"nodes", "cpus-per-task"}
    assert resources.one_gpu_instead(slurm, own) == [f"--{name}={one}"]


@pytest.mark.parametrize("words", [["report"], ["data", "subset"], ["study", "a.yaml", "--report"]])
def test_reports_and_subsets_take_no_gpu_and_little_time(words):
    slurm = PAPER | {"mem": 0, "exclusive": True}
    own = with_memory(slurm, for_command(slurm, words))
    wanted = {"nodes": 1, "cpus-per-task": 8, "time": "0-02:00:00", "account": "a", "mem": "32G"}
    assert own == wanted


def test_crops_are_made_on_cpus_by_as_many_processes_as_before():
    own, processes = resources.for_stage(PAPER, {"stage": "add_camera_motion"}, processes=None)
    assert (resources.asks_for_gpus(own), own["cpus-per-task"], processes) == (False, 40, 8)


def test_jobs_without_gpus_may_have_options_of_their_own():
    slurm = PAPER | {"partition": "gpu", "constraint": "h100", "cpu": {"partition": "short"}}
    own = for_command(slurm, ["data", "prepare"])
    assert (own["partition"], own["time"], "constraint" in own) == ("short", "1-00:00:00", False)
    assert resources.one_gpu_instead(slurm, own) == []
    assert resources.for_stage(slurm, {"stage": "latte"}, processes=None)[0]["partition"] == "gpu"


@pytest.mark.parametrize(
    ("time", "minutes"),
    [("90", 90), ("10:30", 10.5), ("2:00:00", 120), ("1-2", 1560), ("1-0:30", 1470), ("x", None)],
)
def test_time_limits_are_read_as_sbatch_reads_them(time, minutes):
    assert minutes_of(time) == minutes


def test_no_time_limit_is_added_that_a_partition_might_refuse():
    assert "time" not in for_command({"gpus-per-node": 8}, ["report"])


@pytest.mark.parametrize(
    ("stated", "wanted"),
    [
        ({}, ["272G", "34G", "32G"]),
        ({"mem": "500G"}, ["500G", "63G", "100G"]),
        ({"mem": 16000}, [16000] * 3),
        ({"mem": 0}, [0, "34G", "32G"]),
        ({"mem": False}, [False] * 3),
        ({"mem-per-cpu": "3G"}, [None] * 3),
        ({"mem-per-gpu": "60G"}, [None, None, "32G"]),
        ({"mem": "1T", "cpu": {"mem": "9G"}}, ["1T", "128G", "9G"]),
        ({"mem": "1T", "cpu": {"mem-per-cpu": "1G"}}, ["1T", "128G", None]),
    ],
)
def test_training_an_evaluation_and_a_report_get_their_shares_of_memory(stated, wanted):
    slurm = PAPER | stated
    plains = [{"stage": "latte", "steps": 1}, {"stage": "evaluate_generation"}]
    jobs = [resources.for_stage(slurm, plain, processes=None)[0] for plain in plains]
    jobs.append(for_command(slurm, ["report"]))
    assert [with_memory(slurm, own).get("mem") for own in jobs] == wanted


@pytest.mark.parametrize(
    ("given", "kept"),
    [({"gres": "gpu:a100:4"}, {}), ({"gpus": 2}, {}), ({"gres": "tmp:9"}, {"gpus-per-node": 8})],
)
def test_the_users_request_for_gpus_replaces_that_of_the_size(given, kept):
    assert over_defaults({"nodes": 2, "gpus-per-node": 8}, given) == {"nodes": 2} | kept | given
