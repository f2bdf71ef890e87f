from dataclasses import replace
from itertools import permutations

import pytest

from pvvae.config.layers import Change, merged, overrulings
from pvvae.errors import ConfigError

BASE = {"stage": "latte", "steps": 1, "batch": 1}
MINE = Change("config", "own.yaml", {"steps": 2}, "user")
SIZE = Change("size", "mini.yaml", {"steps": 3, "batch": 3})


def test_the_layers_decide_and_not_the_order_of_collecting():
    layers = ("config", "size", "variable", "design", "key", "factor", "derived")
    for pair in permutations(layers, 2):
        changes = [Change(layer, "", {"steps": layer}) for layer in pair]
        assert merged(BASE, changes).plain["steps"] == max(pair, key=layers.index)


def test_a_change_can_follow_a_later_layer():
    late = Change("variable", "frames=9", {"steps": 9}, "variable", after="key")
    assert merged(BASE, [Change("key", "", {"steps": 5}, "user"), late]).sets == {"steps": 9}


def test_our_value_yields_in_the_users_key_alone():
    settings = merged(BASE, [SIZE, MINE])
    assert settings.sets == {"steps": 2, "batch": 3}
    assert [(one.source, one.overrules) for one in overrulings(settings.changes)] == [
        ("own.yaml", {"steps": 3})
    ]


def test_our_change_can_be_skipped_or_refuse():
    assert merged(BASE, [MINE, replace(SIZE, on_conflict="skip")]).sets == {"steps": 2}
    with pytest.raises(ConfigError, match=r"own\.yaml: latte cannot have steps=2, since mini"):
        merged(BASE, [MINE, replace(SIZE, on_conflict="refuse")])


def test_a_change_that_only_names_an_author_adds_no_override_but_is_defended():
    base, mine = BASE | MINE.sets, replace(MINE, applies=False)
    assert merged(base, [mine]).sets == {}
    assert merged(base, [mine, SIZE]).plain["steps"] == 2


@pytest.mark.parametrize(
    ("key", "earlier", "later", "both"),
    [
        ("optimizer", {"warmup": 7}, {"name": "muon"}, {"warmup": 7, "name": "muon"}),
        ("backbone", {"name": "a", "x": 1}, {"name": "a", "y": 2}, {"name": "a", "x": 1, "y": 2}),
        ("backbone", {"name": "a", "x": 1}, {"y": 2, "name": "b"}, {"name": "b", "y": 2}),
        (
            "objective",
            {"x": 1, "masking": {"name": "a", "x": 1}},
            {"masking": {"y": 2, "name": "b"}},
            {"x": 1, "masking": {"name": "b", "y": 2}},
        ),
    ],
)
def test_two_blocks_under_one_key_merge_as_they_do_in_files(key, earlier, later, both):
    changes = [Change("design", "", {key: block}) for block in (earlier, later)]
    assert merged(BASE, changes).plain[key] == both
