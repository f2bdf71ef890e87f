"""Outcomes of superseded studies, as earlier releases stored them in docs/results."""

import tarfile
from pathlib import Path

ARCHIVE = Path(__file__).parent / "studies/outcomes.tar.xz"
TINY = (
    "attention checkpoints clip_length clips/table4 clips/table5 clips/table6 difference_weight "
    "drop equal_decoders figure5a figure5b model_size pans pans_decoders shapes table3 table4 "
    "table5 table6 table7 time_shift when"
)
STUDIES = {
    **{name.replace("/", "-").replace("_", "-"): f"tiny/{name}.yaml" for name in TINY.split()},
    "backbones": "backbones.yaml videos=data/droid_128 size=tiny",
    "backbones_muon": "backbones_muon.yaml videos=data/droid_64 size=tiny camera_motion=1",
    "box": "box.yaml",
    "forecast": "tiny/forecast.yaml videos=data/droid_64",
    "latents": "latents.yaml",
    "prediction": "prediction.yaml videos=data/droid_128 size=tiny backbone=vit camera_motion=1",
    "real-video": "real_video.yaml",
    "scaling": "scaling.yaml",
    "scaling_law": "scaling_law.yaml videos=data/droid_128 size=tiny",
}
"""By folder in the archive, its file in a folder ``studies`` and its variables."""


def unpack_outcomes(folder: Path, *names: str) -> Path:
    """Put the folders of these studies, or of all, into ``folder``, and return it."""
    with tarfile.open(ARCHIVE) as archive:
        wanted = [one for one in archive if not names or one.name.partition("/")[0] in names]
        archive.extractall(folder, wanted, filter="data")
    return folder
