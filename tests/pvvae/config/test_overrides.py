import pytest

from pvvae.config import read_overrides
from pvvae.config.overrides import write_override

TEXTS = ["2020-99-99", "2020-01-01", "2001-01-01 25:61:61", "=", "<<", "!!binary x", "0x_", "1", ""]


@pytest.mark.parametrize("value", [*TEXTS, "a: b", "a #b", "🙂: x", "a\nb", None, [1, "a"], 0.5])
def test_a_written_override_is_read_back_as_its_value(value):
    assert read_overrides([write_override("a.b", value)]) == {"a.b": value}


def test_plain_text_stays_bare():
    assert write_override("steps", "2020-99-99") == "steps=2020-99-99"
