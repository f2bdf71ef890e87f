"""``DenoiserPV``, a denoiser of any registered kind as a diffusers model."""

from collections.abc import Sequence
from dataclasses import fields
from typing import Any

from diffusers import ConfigMixin, ModelMixin
from diffusers.configuration_utils import register_to_config
from torch import Tensor

from pvvae import config as codec
from pvvae.pretrained.generator_facts import GeneratorFacts


class DenoiserPV(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """The network, with a config that holds all that sampling needs to know of it."""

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
    ) -> None:
        """Build the network from the entries of its ``config.json`` (:class:`GeneratorFacts`)."""
        super().__init__()
        self.network = self.facts.denoiser.portable().build()

    @property
    def facts(self) -> GeneratorFacts:
        """The config, with types."""
        given = {field.name: self.config[field.name] for field in fields(GeneratorFacts)}
        return codec.decode(GeneratorFacts, {k: v for k, v in given.items() if v is not None})

    @property
    def num_classes(self) -> int:
        """Number of classes, and so the label of "no class"."""
        return int(self.network.num_classes)

    def forward(self, x: Tensor, time: Tensor, label: Tensor | None = None) -> Tensor:
        """The velocity at ``x``; see :meth:`arch.interface.Denoiser.forward`."""
        velocity: Tensor = self.network(x, time, label)
        return velocity
