"""Features of a frozen, pretrained vision Transformer, loaded through ``transformers``."""

import functools
import hashlib
import importlib
import inspect
import json
import os
import re
import textwrap
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

import torch
import torch.nn.functional as F
from einops import rearrange
from safetensors import SafetensorError
from torch import Tensor, nn

from arch.interop.packages import import_torchvision
from arch.offline import cache_first, is_offline

DEFAULT_MODEL = "facebook/dinov2-small"
TESTED = {
    DEFAULT_MODEL: "ed25f3a31f01632728cabb09d1542f84ab7b0056",
    "facebook/vjepa2-vitl-fpc64-256": "b3c1679b7c34d3255ef3547f27c7b226aefab26f",
}
"""The default revisions of the models that shipped configs name."""
FINAL_NORMS = ("layernorm", "encoder.layernorm", "norm", "post_layernorm")
"""The names that ``transformers`` models give to the norm after their last block."""


class FrozenFeatures:
    """A frozen feature extractor.

    It is deliberately not a module: its owner's engine must not shard, cast, train or save it.
    """

    def __init__(self, model: str, *, video: bool = False, revision: str | None = None) -> None:
        """Load a hub name or a folder. On the meta device only the configuration is read.

        With ``video``, a model of whole clips such as V-JEPA 2 is accepted too. ``revision`` is
        a result of :func:`revision_of`, which the weights must match. The default is in TESTED.

        Raises:
            ValueError: if the model is not available, or is no vision Transformer.
        """
        if revision and revision.startswith("sha256:"):
            model = _present_folder(model)
        if revision and Path(model).is_dir() and revision_of(model) != revision:
            raise ValueError(
                f"model {model} has other weights than revision {revision}; restore them, or "
                "train a new VAE with revision: null"
            )
        with _loading(model) as library:
            pinned = revision or TESTED.get(model)
            try:
                self.network, pixels = cache_first(lambda: _load(library, model, pinned))
            except OSError:
                if pinned == revision:
                    raise
                # A mirror, or the cache of an earlier release, may have only the main branch.
                self.network, pixels = cache_first(lambda: _load(library, model, None))
        self.network.eval().requires_grad_(False)
        self.depth: int = self.network.config.num_hidden_layers
        self.patch: int = self.network.config.patch_size
        self.width: int = self.network.config.hidden_size
        self.side: int = pixels.get("side", 224)
        """The side, in pixels, of the frames that the model expects."""
        self.tubelet: int = getattr(self.network.config, "tubelet_size", 0)
        """The number of frames that one token covers; 0 for an image model."""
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

    def on_grid(self, x: Tensor, grid: Sequence[int]) -> Tensor:
        """Final features (B, width, t, h, w) of clips (B, 3, T, H, W), on a latent grid (t, h, w).

        An image model sees each group's last frame. A video model sees the whole clip, and the
        tokens of a group are averaged.
        """
        groups, rows, columns = grid
        stride = max(1, (x.shape[2] - 1) // max(1, groups - 1))
        if not self.tubelet:
            x, stride = x[:, :, ::stride], 1
        return self.groups(x, stride=stride, rows=rows, columns=columns).mean(2).movedim(-1, 1)

    def per_group(self, stride: int) -> int:
        """The number n of tokens along time that :meth:`groups` gives ``stride`` frames."""
        return stride // self.tubelet if self.tubelet and not stride % self.tubelet else stride

    def groups(
        self, x: Tensor, *, stride: int, rows: int, columns: int, blocks: Sequence[int] = ()
    ) -> Tensor:
        """Features (B, t, n, rows, columns, width) of clips of 1 + (t - 1) * ``stride`` frames.

        They are the mean of ``blocks`` after the final norm, or else of the last block, in float32.
        The tokens of the first frame are repeated to fill its group.
        """
        clips, each = len(x), self.per_group(stride)
        pixels = self._prepared(rearrange(x, "b c t h w -> (b t) c h w"), rows, columns)
        if self.tubelet:
            pixels = rearrange(pixels, "(b t) c h w -> b t c h w", b=clips)
            # The model drops a frame that fills no tubelet. So the first frame gets its own, and
            # so does every frame if a tubelet would span two groups.
            alone = pixels.shape[1] if stride % self.tubelet else 1
            repeated = pixels[:, :alone].repeat_interleave(self.tubelet, dim=1)
            with self._positions(rows, columns):
                tokens = self._mean_of(blocks, torch.cat([repeated, pixels[:, alone:]], 1), x.dtype)
        else:
            tokens = self._mean_of(blocks, pixels, x.dtype)[:, -rows * columns :]
        tokens = tokens.reshape(clips, -1, rows, columns, self.width)
        filled = torch.cat([tokens[:, :1]] * (each - 1) + [tokens], dim=1)
        return rearrange(filled, "b (t n) h w d -> b t n h w d", n=each)

    def _mean_of(self, blocks: Sequence[int], pixels: Tensor, dtype: torch.dtype) -> Tensor:
        """The mean of the blocks' normalised tokens. The network computes in ``dtype``."""
        if pixels.is_meta:  # where plans run, autocast does not apply
            pixels = pixels.to(self.network.to(dtype).dtype)
        is_half = dtype in (torch.bfloat16, torch.float16) and not pixels.is_meta
        with torch.autocast(pixels.device.type, dtype) if is_half else nullcontext():
            out = self.network(pixels, output_hidden_states=bool(blocks), **self._options)
        named = dict(self.network.named_modules())
        norm = next((named[name] for name in FINAL_NORMS if name in named), nn.Identity())
        # Models disagree on whether the last of their hidden states has passed the final norm.
        last, states = self.depth - 1, out.hidden_states
        outputs = [
            out.last_hidden_state if i == last else norm(states[i + 1].to(pixels.dtype))
            for i in blocks or [last]
        ]
        return torch.stack(outputs).mean(0, dtype=torch.float32)

    @contextmanager
    def _positions(self, rows: int, columns: int) -> Iterator[None]:
        """Correct V-JEPA 2's position ids, which assume square frames of its training size."""

        def places(tokens: Tensor, masks: object = None) -> tuple[Tensor, Tensor, Tensor]:
            index = torch.arange(tokens.shape[1], device=tokens.device)
            return index // (rows * columns), index // columns % rows, index % columns

        layers = [one for one in self.network.modules() if hasattr(one, "get_position_ids")]
        if not layers:
            raise ValueError(
                f"model: {self.network.config.model_type} takes clips of only one size; use "
                "V-JEPA 2, or a model of images"
            )
        try:
            for layer in layers:
                layer.get_position_ids = places
            yield
        finally:
            for layer in layers:
                del layer.get_position_ids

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


def _present_folder(model: str) -> str:
    """The folder that a run or an export names, or else the place that the user has moved it to."""
    moved = os.path.expanduser(os.environ.get("PVVAE_FROZEN_ENCODER", ""))
    for folder in filter(os.path.isdir, (model, moved)):
        return folder
    raise ValueError(
        f"the frozen encoder's folder {moved or model} is not here; set the environment variable "
        "PVVAE_FROZEN_ENCODER to a copy of it"
    )


def frozen_in(*networks: nn.Module) -> list[nn.Module]:
    """The pretrained models that modules hold outside their parameters."""
    held = (value for one in networks for part in one.modules() for value in vars(part).values())
    return [value.network for value in held if isinstance(value, FrozenFeatures)]


def revision_of(model: str, revision: str | None = None) -> str:
    """The commit that a branch or tag of the hub stands for, or the digest of a folder's weights.

    A commit or a digest is returned as it is.

    Raises:
        ValueError: if the model is not available.
    """
    if revision and re.fullmatch("[0-9a-f]{40}|sha256:[0-9a-f]{64}", revision):
        return revision
    if Path(model).is_dir():
        files = sorted(Path(model).absolute().glob("*.safetensors"))
        return _digest(tuple((file, file.stat().st_mtime_ns) for file in files))
    if revision is None and model in TESTED:
        return TESTED[model]
    with _loading(model) as library:
        return cache_first(lambda: _file(library, model, "config.json", revision)).parent.name


@functools.cache
def _digest(files: tuple[tuple[Path, int], ...]) -> str:
    """Hash the files of (path, modification time) pairs. The times serve only as cache keys."""
    digest = hashlib.sha256()
    for path, _ in files:
        with path.open("rb") as file:
            digest.update(hashlib.file_digest(file, "sha256").digest())
    return f"sha256:{digest.hexdigest()}"


@contextmanager
def _loading(model: str) -> Iterator[Any]:
    """Import transformers, and turn its failures to load ``model`` into one line."""
    try:
        import_torchvision()
        library = importlib.import_module("transformers")
    except ImportError:
        raise ValueError(f"model {model} needs transformers; install pvvae[features]") from None
    try:
        yield library
    except (OSError, ValueError, RuntimeError, SafetensorError) as error:
        offline = ", or unset PVVAE_OFFLINE" if is_offline() else ""
        raise ValueError(
            f"model {model} cannot be loaded ({textwrap.shorten(str(error), 200)}); "
            f"give the hub name or folder of a model like {DEFAULT_MODEL}{offline}"
        ) from None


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


def _load(library: Any, model: str, revision: str | None) -> tuple[Any, dict[str, Any]]:
    """The network and its preprocessing settings. Neither pickles nor remote code are run."""
    source = {"local_files_only": is_offline(), "trust_remote_code": False, "revision": revision}
    config = library.AutoConfig.from_pretrained(model, **source)
    if not all(isinstance(getattr(config, k, None), int) for k in ("patch_size", "hidden_size")):
        raise ValueError(f"{config.model_type} is not a plain vision Transformer")
    if hasattr(config, "mask_ratio"):
        raise ValueError(f"{config.model_type} masks and shuffles its patches at every call")
    if hasattr(config, "tubelet_size"):
        side = getattr(config, "crop_size", None) or config.image_size
        # The library's video processors need a working torchvision, so we read their file.
        settings = _file(library, model, "video_preprocessor_config.json", revision)
        pixels = json.loads(settings.read_bytes()) | {"side": side}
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


def _file(library: Any, model: str, name: str, revision: str | None) -> Path:
    options = {"revision": revision, "local_files_only": is_offline()}
    return Path(library.utils.cached_file(model, name, **options))
