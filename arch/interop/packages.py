"""Loading torchvision and diffusers, which may be missing or mismatched."""

import importlib
import sys
import warnings
from types import ModuleType
from typing import Any

import torch

# --- torchvision

_SCHEMA = "(Tensor dets, Tensor scores, float iou_threshold) -> Tensor"
_MISMATCH = (
    "torchvision was not built for torch {}; reinstall both with one command from one index, as "
    "https://pytorch.org/get-started shows"
)


class _MissingOperators:
    """An import hook that lets torchvision load beside a torch that it was not built for.

    The wheel on the package index is a CUDA build. Beside a CPU torch its library does not load,
    and ``import torchvision`` stops with "operator torchvision::nms does not exist", because it
    attaches shape functions to two object detection operators without checking for them. LPIPS and
    diffusers use neither, so declaring them without an implementation is enough. As a hook, this
    also serves a user's own ``from diffusers import ...`` that follows an import of ours.
    """

    def __init__(self) -> None:
        self.warns = True
        # Registrations of a torch library live as long as the object that made them.
        self._library: torch.library.Library | None = None

    def find_spec(self, name: str, path: object = None, target: object = None) -> None:
        if name == "torchvision":  # an earlier import may have failed halfway
            for part in [part for part in sys.modules if part.startswith("torchvision.")]:
                del sys.modules[part]
        elif name == "torchvision._meta_registrations" and not hasattr(
            torch.ops.torchvision, "nms"
        ):
            self._library = torch.library.Library("torchvision", "FRAGMENT")  # type: ignore[no-untyped-call]
            for operator in ("nms", "qnms"):
                self._library.define(operator + _SCHEMA)  # type: ignore[no-untyped-call]
            if self.warns:
                lost = "torchvision.ops will not work: "
                warnings.warn(lost + _MISMATCH.format(torch.__version__), stacklevel=1)


_HOOK = _MissingOperators()
sys.meta_path.insert(0, _HOOK)


def import_torchvision() -> None:
    """Import torchvision for a use that needs none of its compiled operators.

    Raises:
        ImportError: if it is missing, or fails in another way; with the cause and the remedy.
    """
    _HOOK.warns = False
    try:
        importlib.import_module("torchvision")
    except (RuntimeError, AttributeError, OSError) as error:
        cause = str(error).partition("\n")[0]
        raise ImportError(f"{_MISMATCH.format(torch.__version__)} ({cause})") from error
    finally:
        _HOOK.warns = True


# --- diffusers

WAN = "diffusers.models.autoencoders.autoencoder_kl_wan"
"""Where diffusers keeps the parts of Wan's VAEs."""


def class_of_diffusers(name: str) -> Any:
    """Import the diffusers class with this name.

    Raises:
        ValueError: if diffusers cannot be imported, or is too old to have it.
    """
    try:
        import_torchvision()  # diffusers imports it where it finds it
        return getattr(importlib.import_module("diffusers"), name)
    except (ImportError, AttributeError) as error:
        raise ValueError(
            f"peers need diffusers with {name} ({error}); install the extra 'peers'"
        ) from None


def wan_parts() -> ModuleType:
    """The module with the layers of Wan's VAEs.

    Raises:
        ValueError: as :func:`class_of_diffusers`.
    """
    class_of_diffusers("AutoencoderKLWan")
    return importlib.import_module(WAN)
