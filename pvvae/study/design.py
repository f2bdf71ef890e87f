"""A study's design as its last report had it, stored so that its folder can make that report alone.

Reading it opens no config and imports no plugin.
"""

import json
from collections.abc import Mapping, Sequence
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import without_passwords
from pvvae.files import write_text
from pvvae.run.declarations import PROVENANCE
from pvvae.run.fingerprints import digest_of
from pvvae.study.outcomes import OUTCOMES, Outcome, read_outcomes
from pvvae.study.spec.entries import RateFormula
from pvvae.study.spec.expansion import RUNS, SWEEPS
from pvvae.study.spec.law_study import LawDesign, LawStudy, ModelSize
from pvvae.study.spec.study import DeclaredStudy, Study

DESIGN = "design.json"
UNCHECKED = "it was made after the last report that had the study's file"


def store_design(study: Study, outcomes: Sequence[Outcome], *, command: str) -> None:
    """Store a study, and which of its outcomes are stale. The order of its keys is kept."""
    stale = {digest_of(one.runs): one.stale for one in outcomes}
    plain = {"study": codec.encode(study), "command": command, "stale": stale} | formats.stamp()
    text = without_passwords(json.dumps(plain, indent=1, default=str))
    write_text(Path(study.folder, DESIGN), f"{text}\n", shared=True)


def stored_design(folder: Path) -> tuple[Study, list[Outcome], str]:
    """The study in a folder, its outcomes and its command.

    Raises:
        ConfigError: if a file is missing or damaged.
    """
    path = folder / DESIGN
    with expected_form(path):
        stored = formats.check(read_object(path), path)
        plain = stored["study"] | {"folder": str(folder)}
        designs = tuple(map(_law_design, plain.pop("designs", ())))
        keys = vars(codec.decode(DeclaredStudy, plain, str(path)))
        outcomes = [
            replace(one, stale=one.stale or stored["stale"].get(digest_of(one.runs), UNCHECKED))
            for one in read_outcomes(folder)
        ]
        study = LawStudy(**keys, designs=designs) if designs else Study(**keys)
        return study, outcomes, str(stored["command"])


def stamped_files(folder: Path) -> list[Path]:
    """The files that say which releases have worked on a study."""
    patterns = f"{OUTCOMES}/[!.]*.json", f"{SWEEPS}/[!.]*.json", f"{RUNS}/*/*/{PROVENANCE}"
    return [file for one in patterns for file in folder.glob(one)]


def _law_design(plain: Mapping[str, Any]) -> LawDesign:
    read: dict[str, Any] = {
        "models": {name: ModelSize(**size) for name, size in plain["models"].items()},
        "videos": tuple(map(Fraction, plain["videos"])),
        "lengths": tuple(plain["lengths"]),
        "rate_formula": (formula := plain.get("rate_formula")) and RateFormula(**formula),
    }
    return LawDesign(**{**plain, **read})
