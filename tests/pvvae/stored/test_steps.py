import json

import pytest

from pvvae import formats
from pvvae.errors import ConfigError
from pvvae.packages import HOME
from pvvae.stored import steps
from pvvae.stored.hashes import OURS

JOB = {"job": "7", "needs": [], "when": "afterany"}
FIXTURES = {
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
}
TODAY = [
    ("run_config", {"stage": "generate", "class_shares": "data"}),
    ("run_config", {"stage": "extract_latents", "windows": "all"}),
    ("run_config", {"stage": "latte"}),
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


def test_no_other_code_asks_which_release_wrote_a_file():
    asking = {
        path.relative_to(HOME).as_posix()
        for package in OURS
        for path in (HOME / package).rglob("*.py")
        if any(name in path.read_text() for name in ("RELEASE_KEY", "pvvae_version", "release_of"))
    }
    assert asking == {"pvvae/formats.py", "pvvae/stored/steps.py", "pvvae/stored/begun.py"}


def test_an_unfinished_pack_of_the_first_release_is_refused(tmp_path):
    steps.check_extensible(tmp_path, None)
    (tmp_path / ".survey.jsonl").touch()
    with pytest.raises(ConfigError, match="it is unfinished, so choose another folder"):
        steps.check_extensible(tmp_path, None)
