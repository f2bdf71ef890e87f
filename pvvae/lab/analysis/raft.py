"""Optical flow by RAFT (Teed and Deng 2020), with torchvision's weights."""

import re
from itertools import pairwise
from pathlib import Path

import numpy as np
import torch
from einops import rearrange

from arch.interface import import_torchvision, read_weights
from pvvae import distributed
from pvvae.config.reading import file_digest
from pvvae.data.video.pixels import to_pixels
from pvvae.data.video.video import Frames
from pvvae.errors import ConfigError
from pvvae.lab.analysis.flow import Flow, enlarged, enlargement, reduced
from pvvae.lab.metrics.endpoint_error import padded, sintel_padding
from pvvae.metrics.weight_catalog import RAFT
from pvvae.metrics.weight_loading import fetch
from pvvae.pretrained.weight_files import fill

UPDATES = 32
"""Rounds of refinement: ``validate_sintel`` of princeton-vl/RAFT."""
MARK = "mask_predictor.convrelu.0.weight"
"""A tensor that the large network has and the small one lacks."""


class Raft:
    """Frames to flow, by the large or the small network, whichever the weights are of."""

    def __init__(self, file: Path | None = None) -> None:
        """Load torchvision's file, downloaded on first use unless another is named.

        It is read as weights alone, so nothing in it runs.

        Raises:
            ConfigError: if it is missing, damaged, or of another network.
        """
        path = fetch(RAFT) if file is None else RAFT.named_or_found(file)
        digest = file_digest(path)
        begins = re.search(r"-([0-9a-f]{8})\.pth$", path.name)  # as torch.hub checks it
        if begins is not None and not digest.startswith(begins[1]):
            raise ConfigError(
                f"{path}: its sha256 begins with {digest[:8]}, and its name says {begins[1]}; "
                "copy it again"
            )
        try:
            tensors = read_weights(path, trusted_pickle=True)
        except ValueError as error:
            raise ConfigError(str(error)) from None
        import_torchvision()
        from torchvision.models.optical_flow import raft_large, raft_small

        self._network = (raft_large if MARK in tensors else raft_small)(weights=None)
        fill(self._network, tensors, where=str(path))
        self._network.eval().requires_grad_(False)
        self.about = f"RAFT of torchvision, {path.name}, sha256 {digest[:16]}"

    @torch.inference_mode()
    def __call__(self, frames: Frames) -> Flow:
        """Flow of a clip (T, H, W, 3), which is enlarged as for DIS where it is small.

        Frames are padded to multiples of 8 by their edges, half on either side, as RAFT's own
        evaluation on Sintel does; what is said of the padding is cut off.
        """
        times = enlargement(*frames.shape[1:3])
        large = np.stack([enlarged(np.ascontiguousarray(frame), times) for frame in frames])
        (top, _), (left, _) = sintel_padding(*large.shape[1:3])
        height, width = large.shape[1:3]
        device = distributed.device()
        self._network.to(device)
        pixels = rearrange(to_pixels(padded(large)), "1 c t h w -> t 1 c h w").to(device)
        found = []
        for one, other in pairwise(pixels):
            moved = self._network(one, other, num_flow_updates=UPDATES)[-1][0]
            inside = moved[:, top : top + height, left : left + width]
            found.append(reduced(rearrange(inside, "c h w -> h w c").cpu().numpy(), times))
        return np.stack(found)
