import dataclasses
import importlib
import json
import re
from collections import Counter

from pvvae.config import encode
from pvvae.packages import HOME
from pvvae.stored.hashes import ORIGINAL_KEYS, OURS, listed_name, without_added_defaults
from pvvae.training.loop import LoopConfig

LISTED = json.loads(ORIGINAL_KEYS.read_text())


def test_each_listed_name_stands_for_one_class():
    """The keys that were added to a class that is not found would silently enter every hash."""
    found = Counter()
    for path in (path for package in OURS for path in (HOME / package).rglob("*.py")):
        module = ".".join(path.relative_to(HOME).with_suffix("").parts)
        for name in re.findall(r"^class (\w+)", path.read_text(), re.MULTILINE):
            if (path.stem if name == "Config" else name) in LISTED:
                found[listed_name(getattr(importlib.import_module(module), name))] += 1
    assert found == dict.fromkeys(LISTED, 1)


def hashed_keys(module):
    fields = [("channels", int, 8), ("layers", int, 2), ("added", int, 0)]
    config = dataclasses.make_dataclass("PatchGAN2DConfig", fields, module=module)()
    return set(without_added_defaults(encode(config), config))


def test_a_class_keeps_its_hash_in_any_of_our_modules():
    assert hashed_keys("arch.discriminator") == hashed_keys("pvvae.moved") == {"channels", "layers"}


def test_a_plugins_class_is_not_taken_for_ours_of_the_same_name():
    assert hashed_keys("plugin_mine_1f") == {"channels", "layers", "added"}


def test_a_plugins_class_that_extends_ours_leaves_our_added_keys_out():
    config = type("Mine", (LoopConfig,), {})()
    hashed = without_added_defaults(encode(config), config)
    assert set(hashed) == set(LISTED["LoopConfig"].split()) < set(encode(config))
