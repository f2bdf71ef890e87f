"""Features of a frozen, pretrained vision Transformer, loaded through ``transformers``."""

import importlib
import inspect
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from safetensors import SafetensorError
from torch import Tensor

from arch.interface import import_torchvision
from arch.offline import cache_first, is_offline
from pvvae.config.reading import read_object
from pvvae.errors import shown

DEFAULT_MODEL = "facebook/dinov2-small"


class FrozenFeatures:
    """Not a module on purpose: its owner's engine must not shard, cast, train or save it."""

    def __init__(self, model: str, *, video: bool = False) -> None:
        """Load a hub name or a folder. On the meta device only the configuration is read.

        With ``video``, a model of whole clips such as V-JEPA 2 is accepted too.

        Raises:
            ValueError: if the model is not available, or is no vision Transformer.
        """
        try:
            import_torchvision()
            library = importlib.import_module("transformers")
        except ImportError:
            raise ValueError(f"model {model} needs transformers; install pvvae[features]") from None
        try:
            self.network, pixels = cache_first(lambda: _load(library, model))
        except (OSError, ValueError, RuntimeError, SafetensorError) as error:
            offline = ", or unset PVVAE_OFFLINE" if is_offline() else ""
            raise ValueError(
                f"model {model} cannot be loaded ({shown(' '.join(str(error).split()), 200)}); "
                f"give the hub name or folder of a model like {DEFAULT_MODEL}{offline}"
            ) from None
        self.network.eval().requires_grad_(False)
        self.patch: int = self.network.config.patch_size
        self.width: int = self.network.config.hidden_size
        self.side: int = pixels.get("side", 224)
        """Pixels a side that it is used at."""
        self.tubelet: int = getattr(self.network.config, "tubelet_size", 0)
        """Frames of a token; 0 for a model of images."""
        if self.tubelet and not video:
            raise ValueError(
                f"model {model} takes videos; name one of images, like {DEFAULT_MODEL}"
            )
        moments = [pixels.get("image_mean", [0.0] * 3), pixels.get("image_std", [1.0] * 3)]
        self._moments = torch.tensor(moments).view(2, -1, 1, 1)
        accepted = inspect.signature(self.network.forward).parameters
        self._options = dict.fromkeys(
            {"interpolate_pos_encoding", "skip_predictor"} & accepted.keys(), True
        )

    def patches(self, images: Tensor, rows: int, columns: int) -> Tensor:
        """Final patch tokens (N, rows * columns, width) of images (N, 3, H, W) in [-1, 1]."""
        tokens: Tensor = self._run(images, rows, columns).last_hidden_state
        return tokens[:, -rows * columns :]

    def layers(self, images: Tensor, rows: int, columns: int) -> list[Tensor]:
        """All tokens (N, tokens, width) after each block, with ``rows`` x ``columns`` patches."""
        return list(self._run(images, rows, columns, output_hidden_states=True).hidden_states[1:])

    def clip_tokens(self, frames: Tensor, cells: int) -> Tensor:
        """A video model's final tokens (1, tokens, width) of frames (T, 3, H, W) in [-1, 1]."""
        whole = len(frames) - len(frames) % self.tubelet
        clip = self._prepared(frames[:whole], cells, cells)[None]
        tokens: Tensor = self.network(clip, **self._options).last_hidden_state
        return tokens

    def _run(self, images: Tensor, rows: int, columns: int, **options: bool) -> Any:
        pixels = self._prepared(images, rows, columns)
        return self.network(pixel_values=pixels, **self._options, **options)

    def _prepared(self, images: Tensor, rows: int, columns: int) -> Tensor:
        if self._moments.device != images.device:
            self.network.to(images.device)
            self._moments = self._moments.to(images.device)
        size = rows * self.patch, columns * self.patch
        unit = (resized(images.float(), size) + 1) / 2
        mean, std = self._moments
        normalised: Tensor = (unit - mean) / std
        return normalised


def resized(images: Tensor, size: tuple[int, int]) -> Tensor:
    """Images (N, C, H, W) resized bilinearly, with antialiasing as in the publishers' processors.

    It shrinks by matrix products: on a GPU, torch's own antialiasing has no deterministic gradient.
    """
    height, width = images.shape[2:]
    if size[0] >= height and size[1] >= width:
        return F.interpolate(images, size, mode="bilinear")
    return (
        _resizing(height, size[0], like=images) @ images @ _resizing(width, size[1], like=images).T
    )


def _resizing(before: int, after: int, *, like: Tensor) -> Tensor:
    """The matrix (after, before) that resizes one axis."""
    identity = torch.eye(before, device=like.device)[None, None]
    return F.interpolate(identity, (after, before), mode="bilinear", antialias=True)[0, 0]


def _load(library: Any, model: str) -> tuple[Any, dict[str, Any]]:
    """The network and its preprocessing settings. Neither pickles nor remote code are run."""
    source = {"local_files_only": is_offline(), "trust_remote_code": False}
    config = library.AutoConfig.from_pretrained(model, **source)
    if not all(isinstance(getattr(config, k, None), int) for k in ("patch_size", "hidden_size")):
        raise ValueError(f"{config.model_type} is not a plain vision Transformer")
    if hasattr(config, "tubelet_size"):
        side = getattr(config, "crop_size", None) or config.image_size
        pixels = _video_settings(library, model) | {"side": side}
    else:
        pixels, _ = library.ImageProcessingMixin.get_image_processor_dict(model, **source)
    if torch.get_default_device().type == "meta":
        return library.AutoModel.from_config(config, dtype=torch.float32), pixels
    network, report = library.AutoModel.from_pretrained(
        model, dtype=torch.float32, use_safetensors=True, output_loading_info=True, **source
    )
    if missing := [key for key in report["missing_keys"] if not key.startswith("pooler.")]:
        raise ValueError(f"its weights lack {min(missing)}")
    return network, pixels


def _video_settings(library: Any, model: str) -> dict[str, Any]:
    """Read as a file, since the library's video processors need a working torchvision."""
    name = "video_preprocessor_config.json"
    return read_object(Path(library.utils.cached_file(model, name, local_files_only=is_offline())))
