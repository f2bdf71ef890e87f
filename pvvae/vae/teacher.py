"""The frozen teacher of a distillation: its network, and the loss on its latents."""

from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import torch
from torch import Tensor

from arch.interface import Backbone, BackboneConfig, LatentFacts, PeerConfig
from pvvae import config as codec
from pvvae.errors import ConfigError, said_of
from pvvae.pretrained.inherited import inherited_from
from pvvae.pretrained.runs import load_vae, vae_config
from pvvae.vae.plugins import DecoderInput, Draws, Encoded, LatentLossConfig, Regularizer

TEACHER_SHARE = 0.5
"""Share of clips for which the student decodes the teacher's latents, which are what a diffusion
model will give it. LeanVAE weighs the two kinds equally too."""


def teacher_network(teacher: str | PeerConfig) -> BackboneConfig | PeerConfig:
    """The config of the teacher's architecture, without its weights."""
    with said_of("teacher"):
        return vae_config(Path(teacher))[0] if isinstance(teacher, str) else teacher.untrained()


def load_teacher(teacher: str | PeerConfig) -> Backbone:
    """The frozen teacher on the CPU; without weights where the default device is meta."""
    with torch.random.fork_rng(devices=[]), said_of("teacher"):
        if torch.empty(0).is_meta:
            network = teacher_network(teacher).build()
        elif isinstance(teacher, str):
            network = load_vae(Path(teacher)).backbone
        else:
            network = teacher.build()
    return network.eval().requires_grad_(False)


def check_student(teacher: str | PeerConfig, student: BackboneConfig) -> None:
    """Raise ConfigError unless both have the same strides and latent channels."""
    with torch.device("meta"):
        theirs = load_teacher(teacher).latent_config
        with said_of("backbone"):
            ours = student.build().latent_config
    if theirs != ours:
        raise ConfigError(
            f"teacher: has latents {theirs} (strides in time and space, channels), but backbone "
            f"has {ours}; name a teacher and a student of the same shape"
        )


def paired(teacher: str | PeerConfig, student: BackboneConfig) -> BackboneConfig:
    """The config of a backbone that combines the teacher's encoder with the student's decoder."""
    check_student(teacher, student)
    plain = {"name": "paired", "latent_channels": student.latent_channels}
    halves = {"encoder": None, "peer": None, "decoder": codec.encode(student)}
    key = "encoder" if isinstance(teacher, str) else "peer"
    halves[key] = codec.encode(teacher_network(teacher))
    return codec.decode(BackboneConfig, plain | halves, "backbone")


def teacher_facts(teacher: str | PeerConfig) -> dict[str, Any] | None:
    """The content of ``inherited.json``: a student keeps the teacher's latent statistics."""
    source = teacher if isinstance(teacher, str) else teacher.weights
    if source is not None and isinstance(teacher, PeerConfig) and not Path(source).is_dir():
        if Path(source).exists() or source.count("/") != 1 or source.startswith("hub:"):
            return None
        source = f"hub:{source}"
    return inherited_from(source, frozen_encoder=True)


@dataclass(frozen=True, kw_only=True)
class TeacherLatentsConfig(LatentLossConfig):
    """The regularizer that the key ``teacher`` adds when the encoder is trained."""

    name: ClassVar[str] = "teacher"
    teacher: str | PeerConfig

    def build(self, latents: LatentFacts) -> TeacherLatents:
        return TeacherLatents(load_teacher(self.teacher))


class TeacherLatents(Regularizer):
    """Squared error to the teacher's posterior mean, which some clips are also decoded from."""

    def __init__(self, teacher: Backbone) -> None:
        super().__init__()
        teacher.discard(teacher.decoder)
        self.outside: tuple[Backbone] = (teacher,)

    def forward(
        self, encoded: Encoded, inputs: DecoderInput | None, draws: Draws
    ) -> tuple[Tensor, DecoderInput | None]:
        x, kept = encoded.x, encoded.kept
        with torch.no_grad():
            wanted = self.outside[0].to(x).encode(x).mean
        error = (encoded.mean.float() - wanted[:, :, : kept.shape[2]]).square().mean(1, True)
        loss = (error * kept).flatten(1).sum(1) / kept.flatten(1).sum(1)
        if inputs is not None:
            chosen = draws.uniform(1, 1, 1, 1, device=x.device) < TEACHER_SHARE
            # The teacher saw whole clips, so its latents would give away what is withheld.
            whole = inputs.known.amin((2, 3, 4), keepdim=True) > 0
            inputs = inputs._replace(z=torch.where(chosen & whole, wanted, inputs.z))
        return loss, inputs
