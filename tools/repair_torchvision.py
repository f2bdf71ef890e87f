"""Makes ``import torchvision`` work beside a CPU build of torch; for tools/setup.sh.

torchvision's usual wheel is a CUDA build, whose operators do not load there, and its import fails
on two of them. The project's own imports handle that (arch/interop/packages.py), but a user's
``from diffusers import AutoencoderKLWan`` does not. So the environment's copy declares the two.
"""

import importlib
import importlib.util
from pathlib import Path

DECLARATIONS = """

# Added by PV-VAE's tools/repair_torchvision.py.
if not _has_ops():
    for _name in ("nms", "qnms"):
        torch.library.define(
            f"torchvision::{_name}", "(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
        )
"""


def main() -> None:
    """Repair the installed torchvision if it needs it."""
    try:
        importlib.import_module("torchvision")
    except RuntimeError as error:
        if "torchvision::nms" not in str(error):
            raise
        spec = importlib.util.find_spec("torchvision")
        assert spec is not None and spec.origin is not None
        path = Path(spec.origin).with_name("extension.py")
        # Write a new file: the installed one may be a hard link into uv's cache.
        repaired = path.with_suffix(".new")
        repaired.write_text(path.read_text() + DECLARATIONS)
        repaired.replace(path)


if __name__ == "__main__":
    main()
