import json
import re

import pytest

from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.packages import HOME
from pvvae.run.folder import read_config
from pvvae.stored import begun, steps
from pvvae.stored.hashes import OURS

JOB = {"job": "7", "needs": [], "when": "afterany", "sbatch": ["job.sh"]}
FORMER = {"score_on": "all", "psnr_frames": "all", "tile": None}
FIXTURES = {
    steps.undivided: ({"stage": "latte"}, {"stage": "latte"} | FORMER),
    steps.undivided_outcome: ({}, {"former_defaults": True}),
    steps.equal_shares: ({"stage": "generate"}, {"stage": "generate", "class_shares": "equal"}),
    steps.first_windows: (
        {"stage": "extract_latents"},
        {"stage": "extract_latents", "windows": "first"},
    ),
    steps.warned_collapses: ({}, {"stops_collapse": False}),
    steps.averages_from_start: ({}, {"clean_average": False}),
    steps.rgb_crops: ({"steps": 2}, {"steps": 2, "planar_crops": False}),
    steps.own_rates: (
        {"draw": {"num": 2}},
        {"draw": {"num": 2, "fps": None, "windows": "first"}, "ignores_fps": True},
    ),
    steps.still_camera: ({"draw": {"num": 2}}, {"draw": {"num": 2, "camera_motion": 0.0}}),
    steps.needs_by_name: (
        {"vae": JOB, "latte": {"job": "8", "after": ["7", "3"]}},
        {
            "vae": JOB,
            "latte": {"job": "8", "after": ["7", "3"], "needs": ["vae"], "when": "afterok"},
        },
    ),
    steps.without_options: ({"vae": {"job": "7"}}, {"vae": {"job": "7", "sbatch": []}}),
    steps.mirrored_sides: ({}, {"captions": None, "spares_sides": False}),
    steps.without_prefix: ({"vae.pad": 1, "mean": 2}, {"pad": 1, "mean": 2}),
    steps.plain_packing: (
        {"fast_decode": True},
        {"enlarge": True, "fast_decode": True, "aligned_chroma": False},
    ),
    steps.usual_side: ({"clips": 2}, {"clips": 2, "side": 64}),
    steps.distinct_latents: ({"count": 3}, {"count": 3, "unique": 3}),
    steps.unknown_encoder: ({}, {"encoder": ""}),
    steps.empty_parts: (
        {"shared": {"psnr": None}},
        {"scored": [], "shared": {"psnr": None}}
        | {name: {} for name in ("hours", "times", "sweeps", "labels")},
    ),
}
TODAY = [
    ("run_config", {"stage": "generate", "class_shares": "data", "score_on": "test"}),
    ("run_config", {"stage": "extract_latents", "windows": "all", "score_on": "test"}),
    ("run_config", {"stage": "latte", "score_on": "test"}),
    ("provenance", {"stops_collapse": True, "clean_average": True}),
    ("data_facts", {"planar_crops": True}),
    ("jobs", {"vae": JOB}),
]


@pytest.mark.parametrize("step", [step for some in steps.STEPS.values() for step in some])
def test_each_step_turns_its_fixture_into_the_next_form(step):
    before, after = FIXTURES[step]
    text = json.dumps(before)
    assert step(before) == after and json.dumps(before) == text


@pytest.mark.parametrize(("kind", "data"), TODAY)
def test_todays_form_stays_as_it_is(kind, data):
    assert steps.upgraded(kind, data) == data


@pytest.mark.parametrize(("data", "said"), [(formats.stamp(2), "newer release"), ({}, "damaged")])
def test_a_newer_or_damaged_file_is_refused(data, said, tmp_path):
    (path := tmp_path / "clips.json").write_text(json.dumps(data))
    with pytest.raises(ConfigError, match=said):
        steps.read("clip_manifest", path)


@pytest.mark.parametrize(
    ("text", "release"), [("{}", (0, 1)), ('{"pvvae_version": "0.10.0"}', (0, 10)), ("{", None)]
)
def test_the_release_that_wrote_a_file(text, release, tmp_path):
    (path := tmp_path / "provenance.json").write_text(text)
    assert steps.release_of(path) == release


def test_a_run_config_is_read_in_todays_form(tmp_path):
    (tmp_path / "config.yaml").write_text("stage: generate\n")
    assert read_config(tmp_path) == {"stage": "generate", "class_shares": "equal"} | FORMER
    assert read_config(tmp_path, as_written=True) == {"stage": "generate"} | FORMER


def test_deviations_come_from_the_latents_if_these_are_still_the_same():
    old = {"mean": [0.0], "std": [2.0], "classes": ["a"]}
    same, weighted = old | {"std": [3.0], "class_clips": [5]}, {"channel_weighting": 1}
    other, new = same | {"mean": [1.0]}, old | {"data_std": [3.0], "class_clips": [5]}
    assert steps.with_deviations(old, weighted, lambda: same) == new
    assert steps.with_deviations(old, weighted, lambda: other) == old
    assert steps.with_deviations(old, {}, lambda: other) == old | {"data_std": [2.0]}
    assert steps.with_deviations(new, {}, lambda: other) == new


def test_inherited_sizes_are_looked_up_only_if_they_are_missing():
    def damaged():
        raise ConfigError("damaged")

    known = {"trained_sizes": [[32, 32]]}
    assert steps.with_trained_sizes({}, lambda: ((32, 32),)) == known
    assert steps.with_trained_sizes(known, lambda: ((64, 64),)) == known
    assert steps.with_trained_sizes({}, damaged) == {}


def test_a_copy_that_cannot_be_confirmed_stays_one():
    assert steps.keeps_verdict({"copy_of": "a.mp4", "thumbnails": ""})
    assert not steps.keeps_verdict({"copy_of": "a.mp4", "thumbnails": "AAAA"})
    assert not steps.keeps_verdict({"copy_of": "", "thumbnails": ""})


def test_work_has_the_rules_of_its_oldest_file(tmp_path):
    files = [tmp_path / version for version in ("0.10.0", "0.9.0", "0.8.0", "0.7.0", "0.3.0")]
    for file in files:
        file.write_text(json.dumps({"pvvae_version": file.name}))
    gained = [sum(vars(rules).values()) for rules in begun.former_rules(files)]
    assert gained == [0, 2, 4]
    assert begun.rules_of(*files[:2]) == begun.former_rules(files)[-1]
    assert begun.rules_of(files[0], tmp_path / "missing") == begun.Rules()


def test_times_of_training_are_used_only_if_all_outcomes_have_them():
    old, new = {"seconds": 9.0}, {"seconds": 8.0, "training_seconds": 5.0}
    assert [one["seconds"] for one in steps.timed_alike([old, new])] == [9.0, 8.0]
    assert steps.timed_alike([new]) == [{"seconds": 5.0}]


def test_only_what_all_rows_have_measured_is_scored():
    assert steps.measured_in_all([{"psnr": 1, "moving": 2}, {"psnr": 3}]) == ["psnr"]
    assert steps.has_step_zero({"step_zero": 1}) and not steps.has_step_zero({"psnr": 1})


def test_a_run_without_a_record_of_its_inputs_predates_fingerprints(tmp_path):
    assert steps.predates_fingerprints(tmp_path)
    (tmp_path / "inputs.json").write_text('{"inputs": {}}')
    assert not steps.predates_fingerprints(tmp_path)


def test_no_other_code_asks_which_release_wrote_a_file():
    asking = {
        path.relative_to(HOME).as_posix()
        for package in OURS
        for path in (HOME / package).rglob("*.py")
        if re.search(r"RELEASE_KEY|pvvae_version|release_of|[<>]=? \(0, \d+\)", path.read_text())
    }
    assert asking == {"pvvae/formats.py", "pvvae/stored/steps.py", "pvvae/stored/begun.py"}


def test_an_unfinished_pack_of_the_first_release_is_refused(tmp_path):
    steps.check_extensible(tmp_path, None)
    (tmp_path / ".survey.jsonl").touch()
    with pytest.raises(ConfigError, match="it is unfinished, so choose another folder"):
        steps.check_extensible(tmp_path, None)
