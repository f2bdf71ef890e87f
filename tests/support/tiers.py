"""The quick and the slow tier of tests, derived from the stored duration of each test file.

``make durations`` measures them again. A file without a duration is quick.
"""

import functools
import json
import re
from collections import Counter

from tests.support.processes import ROOT

DURATIONS = ROOT / "tests/durations.json"
QUICK_SECONDS = 2.0
CORE_SECONDS = 5.0
"""CI runs the slow files up to this duration, and those in ``CORE``."""
CORE = (
    *("whole", "tests/releases/test_stored.py", "tests/releases/test_models.py"),
    *("tests/releases/test_reruns.py", "tests/test_results.py", "tests/arch/test_contract.py"),
    *("tests/pvvae/test_model.py", "tests/pvvae/vae/test_losses.py", "tests/test_docs.py"),
    *("tests/pvvae/engine/test_engine.py", "tests/stages/test_imports.py", "tests/test_house.py"),
    *("tests/releases/test_stopped.py", "tests/stages/test_outages.py"),
    *("tests/launchers/debugging/test_examination.py", "tests/launchers/studies/test_own_code.py"),
    *("tests/launchers/studies/test_networks.py", "tests/launchers/studies/test_rows.py"),
)
PIPELINES = {"whole": "whole", "flat_project": "flat_project|project"}
"""The pipelines that tests/stages/conftest.py trains, and the fixtures that need each of them."""


@functools.cache
def unit_of(file):
    """The pipeline that a test file shares with others, or else the file itself.

    One worker of one tier runs a whole unit, so that each pipeline is trained only once.
    """
    if file.startswith("tests/stages/") and (ROOT / file).is_file():
        text = (ROOT / file).read_text("utf-8")
        for pipeline, fixtures in PIPELINES.items():
            if re.search(rf"(def \w+|usefixtures)\([^)]*\b({fixtures})\b", text):
                return pipeline
    return file


class Durations:
    """The seconds of each test file, without the tests that only other targets run."""

    def __init__(self, path=DURATIONS):
        self._path, self._stored = path, json.loads(path.read_text())
        self._measured, self._units = Counter(), Counter()
        for file, seconds in self._stored.items():
            self._units[unit_of(file)] += seconds

    def seconds(self, file):
        """How long the file's whole unit takes."""
        return self._units[unit_of(file)]

    def tier(self, file):
        return "slow" if self.seconds(file) > QUICK_SECONDS else "quick"

    def is_in(self, tier, file):
        if tier != "slow-core":
            return self.tier(file) == tier
        is_kept = self.seconds(file) <= CORE_SECONDS or unit_of(file) in CORE
        return self.tier(file) == "slow" and is_kept

    def pytest_runtest_logreport(self, report):
        self._measured[report.nodeid.partition("::")[0]] += report.duration

    def pytest_sessionfinish(self, exitstatus):
        if exitstatus == 0:  # a test that fails may end early
            found = sorted((self._stored | self._measured).items())
            kept = {file: round(seconds, 1) for file, seconds in found if (ROOT / file).is_file()}
            self._path.write_text(json.dumps(kept, indent=0) + "\n")
