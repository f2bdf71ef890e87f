"""Samples of the box are made in two steps here: untrained networks look no better after more.

Pages show one scene beside the real clip, not one of each kind of motion.
"""

import pytest

from pvvae.lab.demo import networks, page


@pytest.fixture(autouse=True)
def _little(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(networks, "STEPS", 2)
    monkeypatch.setattr(page, "SHOWN", 1)
