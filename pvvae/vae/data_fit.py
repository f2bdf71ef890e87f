"""Fitting to the training clips before step 1: the initial weights and the PCA baseline."""

from functools import cached_property
from pathlib import Path

from torch import Tensor

from arch.interface import Backbone
from pvvae import distributed
from pvvae.data.clips import TrainingClips
from pvvae.model import PredictiveVAE
from pvvae.pretrained.baseline import FIT_CLIPS, fit_crops, read_baseline, write_baseline
from pvvae.run import checkpoints
from pvvae.run.progress_bar import say


class DataFit:
    """Fits on the main process and broadcasts the result. The methods are collective calls."""

    def __init__(self, backbone: Backbone, data: TrainingClips) -> None:
        self._backbone, self._data = backbone, data

    def initialise(self, saved: Path | None = None) -> None:
        """Fit the backbone's initial weights, unless a checkpoint in ``saved`` will replace
        them."""

        def start() -> dict[str, Tensor]:
            # The training loop reports damaged checkpoints.
            resumes = saved is not None and checkpoints.newest(saved, warn=lambda _: None)
            return {} if resumes else self._start()

        if self._backbone.starts_from_data:
            self._backbone.load_state_dict(distributed.from_main(start), strict=False)

    def baseline(self, run: Path) -> PredictiveVAE | None:
        """The PCA stored in ``run``, which is fitted first if it is not there yet."""

        def stored() -> PredictiveVAE | None:
            if read_baseline(run) is None:
                write_baseline(run, like=self._backbone, clips=self._clips)
            return read_baseline(run)

        return distributed.from_main(stored)

    def _start(self) -> dict[str, Tensor]:
        time, space = self._backbone.stride
        detailed = sum(
            clip[0].numel() for x in self._clips for clip in x if clip.std(dim=(2, 3)).max() > 1e-3
        )
        if detailed < self._backbone.latent_channels * time * space**2:
            say(
                f"{self._data.config.train}: too few clips with any detail to fit the start of the "
                "network; generic smooth patterns fill in. Add videos for a better start"
            )
        return self._backbone.fitted_weights(self._clips)

    @cached_property
    def _clips(self) -> list[Tensor]:
        count = min(FIT_CLIPS, 2 * len(self._data.samples))
        return fit_crops(self._data.preview(count), self._backbone)
