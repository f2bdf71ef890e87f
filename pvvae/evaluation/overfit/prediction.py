"""Asks the VAE of an overfitting test for its memorised clips, given only their first frames."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from torch import Tensor

from pvvae import config as codec
from pvvae import distributed
from pvvae.data.video.pixels import to_pixels, to_uint8
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.runs import load_vae
from pvvae.run.folder import read_config
from pvvae.vae.objective import ObjectiveConfig
from pvvae.vae.plugins.masking import FutureConfig, most_dropped

OBSERVED_GROUPS = 2
"""The first frame and one more group, which is the least that shows motion."""
ROUNDING = 1
"""Levels of 255 by which a pixel may differ between two equal predictions."""


@dataclass(frozen=True, kw_only=True)
class PredictionTask:
    """A VAE, and the groups that it is asked to predict."""

    vae: PredictiveVAE
    dropped: int
    observed: int
    """Frames that are left."""
    by_clip: bool
    """Whether training drew the dropped groups for each clip, which takes another code path."""

    @classmethod
    def of(cls, run: Path, *, frames: int) -> "PredictionTask | None":
        """The task for a run's VAE; None if its objective does not ask for dropped groups."""
        vae = load_vae(run).to(distributed.device())
        plain = read_config(run)["objective"]
        objective = codec.decode(ObjectiveConfig, plain, f"{run}: objective")
        masking, groups = objective.active_masking, vae.backbone.latent_frames(frames)
        if not isinstance(masking, FutureConfig) or objective.weight_predicted == 0:
            return None
        most = most_dropped(groups, masking.max_drop_ratio)
        if not (dropped := min(max(groups - OBSERVED_GROUPS, 1), most)):
            return None
        observed = frames - dropped * vae.backbone.stride.time
        return cls(vae=vae, dropped=dropped, observed=observed, by_clip=masking.drop == "sample")

    def predict(self, clips: Frames) -> Frames:
        """The clips (N, T, H, W, 3) as the VAE gives them back from their observed frames.

        Raises:
            ConfigError: if the result depends on the withheld frames.
        """
        x = torch.cat([to_pixels(clip) for clip in clips]).to(distributed.device())
        changed = torch.cat([x[:, :, : self.observed], -x[:, :, self.observed :]], dim=2)
        predicted = self._forward(x)
        gap = np.abs(np.subtract(predicted, self._forward(changed), dtype=np.int16)).max()
        if gap > ROUNDING:
            raise ConfigError(
                "the withheld frames leak into its predictions: changing them changes a pixel by "
                f"{gap} levels of 255"
            )
        return predicted

    def _forward(self, x: Tensor) -> Frames:
        dropped = torch.full((len(x),), self.dropped) if self.by_clip else self.dropped
        noise = self.vae.draw_pad(x, seed=0, clips=range(len(x)))
        return to_uint8(self.vae(x, dropped, pad_noise=noise)[0])
