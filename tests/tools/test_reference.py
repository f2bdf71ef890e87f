"""The public surface is frozen: what users type changes only together with docs/reference.md."""

import re

from tools.reference import FILE, reference


def test_the_written_reference_is_that_of_the_code() -> None:
    told = "run `python -m tools.reference --write`, look at it, and say it in the CHANGELOG"
    assert FILE.read_text().splitlines() == reference().splitlines(), told


def test_every_option_and_key_is_there() -> None:
    text = reference()
    assert "  - `--stride N` (whole number): keep every Nth frame; default: 1" in text
    assert "  - `--only` (one of videos, images): " in text
    assert "  - `--frame-folders`: every folder of images is one video" in text
    assert "- `max_drop_ratio` (number, default 1.0): " in text
    assert "- `frames` (whole number, required): " in text
    assert "- `buckets` (list of blocks, required): " in text
    assert "## Backbone `cnn`" in text


def test_shared_keys_are_listed_once_under_unique_headings() -> None:
    text = reference()
    assert text.count("- `zero_stage` (") == text.count("- `accept_data` (") == 1
    headings = re.findall(r"^## .*", text, re.MULTILINE)
    assert len(headings) == len(set(headings))


def test_every_key_is_explained() -> None:
    keys = re.findall(r"^- (`[^`]+` \(.*)$", reference(), re.MULTILINE)
    assert len(keys) > 300
    assert [key for key in keys if "): " not in key] == []


def test_a_type_is_what_one_types_and_no_name_of_the_code() -> None:
    typed = re.findall(r"^ *- `[^`]+` \((.*?)\)(?::|$)", reference(), re.MULTILINE)
    assert len(typed) > 600
    for words in typed:
        kind = words.partition(", default ")[0]
        assert not re.search(r"\b(str|int|float|bool|tuple|dict|None|Any|Path|\w+Config)\b", kind)
