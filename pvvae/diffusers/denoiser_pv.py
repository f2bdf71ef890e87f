"""``DenoiserPV``, a denoiser of any registered kind as a diffusers model."""

from collections.abc import Sequence
from contextlib import nullcontext
from dataclasses import fields
from pathlib import Path
from typing import Any

import torch
from diffusers import ConfigMixin, ModelMixin
from diffusers.configuration_utils import register_to_config
from torch import Tensor

from arch.interface import Text
from pvvae import config as codec
from pvvae.diffusers.autoencoder_pv import recomputed
from pvvae.files import apply_umask
from pvvae.pretrained.generator_files import GeneratorFacts


class DenoiserPV(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """A denoiser as a diffusers model, whose config holds all the settings for sampling."""

    _supports_gradient_checkpointing = True

    @register_to_config  # type: ignore[untyped-decorator]
    def __init__(
        self,
        denoiser: dict[str, Any],
        mean: Sequence[float],
        std: Sequence[float],
        shape: Sequence[int],
        classes: Sequence[str],
        empty_classes: Sequence[str] = (),
        encoder: str = "",
        frame_stride: int = 1,
        fps: float | None = None,
        playback_fps: float | None = None,
        history: float = 0.0,
        null_label: bool = True,
        sampler: dict[str, Any] | None = None,
        data_std: Sequence[float] = (),
        recoding: float = 0.0,
        class_clips: Sequence[int] = (),
        history_groups: Sequence[int] | None = None,
        text: dict[str, Any] | None = None,
        tile: int | str | None = None,
    ) -> None:
        """Build the network from the entries of its ``config.json`` (:class:`GeneratorFacts`)."""
        super().__init__()
        self.network = self.facts.denoiser.portable().build()
        self.gradient_checkpointing = False

    @property
    def _no_split_modules(self) -> list[str]:
        """Classes of the network that ``device_map`` keeps on one device."""
        return sorted({type(segment).__name__ for segment in self.network.segments})

    @property
    def _repeated_blocks(self) -> list[str]:
        """Classes of the network that ``compile_repeated_blocks`` compiles."""
        return self._no_split_modules

    def save_pretrained(self, save_directory: str | Path, *args: Any, **options: Any) -> None:
        """Save as diffusers does, with files whose modes follow the umask."""
        super().save_pretrained(save_directory, *args, **options)
        for path in Path(save_directory).glob("*.safetensors"):
            apply_umask(path)

    @property
    def facts(self) -> GeneratorFacts:
        """The config as a typed dataclass."""
        given = {field.name: self.config[field.name] for field in fields(GeneratorFacts)}
        return codec.decode(GeneratorFacts, {k: v for k, v in given.items() if v is not None})

    @property
    def num_classes(self) -> int:
        """Number of classes, and so the label of "no class"."""
        return int(self.network.num_classes)

    def forward(
        self, x: Tensor, time: Tensor, label: Tensor | None = None, text: Text | None = None
    ) -> Tensor:
        """The velocity at ``x``; see :meth:`arch.interface.Denoiser.forward`."""
        again = self.gradient_checkpointing and torch.is_grad_enabled()
        function = self._gradient_checkpointing_func
        with recomputed(self.network.segments, function) if again else nullcontext():
            velocity: Tensor = self.network(x, time, label, *([] if text is None else [text]))
        return velocity
