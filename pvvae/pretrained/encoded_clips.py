"""Base of the configs of stages that send clips through a trained VAE."""

from dataclasses import dataclass
from pathlib import Path

from arch.interface import PeerConfig
from pvvae import distributed
from pvvae.data.clip_shape import ClipShape
from pvvae.model import PredictiveVAE
from pvvae.pretrained.vae_source import bare_backbone, check_trained, open_vae
from pvvae.run.run import RunConfig


@dataclass(frozen=True, kw_only=True)
class EncodedClips(ClipShape, RunConfig):
    """Clips of one shape, and the VAE that has to take them."""

    vae: str | PeerConfig
    """Run folder of a VAE stage, or a third-party VAE (peer) given by its name, its config or a
    diffusers folder."""

    def __post_init__(self) -> None:
        check_trained(self.vae)

    def check(self, processes: int) -> None:
        if isinstance(self.vae, str):
            self.grid(bare_backbone(Path(self.vae)))
        elif self.vae.name == "diffusers":  # other peers say what they take once they are opened
            self.grid(bare_backbone(self.vae))

    def opened_vae(self) -> PredictiveVAE:
        """The VAE, on this process's device.

        Raises:
            ConfigError: if there is none, or it does not take such clips.
        """
        vae = open_vae(self.vae)
        self.grid(vae.backbone)
        return vae.to(distributed.device())
