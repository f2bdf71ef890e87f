"""Precision of networks against float64, and the peak speed of products and convolutions."""

import copy
from collections.abc import Iterator

import torch
from torch import Tensor

from arch.interface import Posterior
from launchers.lab.gpu_checks.figure import Figure
from launchers.lab.gpu_checks.shipped_networks import shipped_backbone
from pvvae.metrics.i3d import I3D
from pvvae.model import PredictiveVAE
from pvvae.vae.losses import kl_divergence, squared_error, temporal_difference
from pvvae.workflows.evaluate.timing.speed import kernel_rates
from pvvae.workflows.plan.counting import cast_parameters

LOGITS = 1e-4
"""Share of the largest logit. Ours: FVD is given to a thousandth."""
LOSSES = {torch.float32: 1e-4, torch.bfloat16: 3e-2}
"""Relative error of a loss. Ours: 2**-24 and 2**-9 times the depth of the tiny networks."""
BACKBONES = ("tiny/cnn", "tiny/vit", "tiny/lapped_cnn", "tiny/lapped_vit")


def i3d() -> Iterator[Figure]:
    """I3D's logits of one clip, on this machine's device, against the CPU's in double precision."""
    generator = torch.Generator().manual_seed(0)
    clip = torch.rand(1, 3, 16, 224, 224, generator=generator) * 2.0 - 1.0
    network = I3D().eval()
    with torch.no_grad():
        exact = copy.deepcopy(network).double().logits(clip.double())
        found = network.to(_device()).logits(clip.to(_device()))
    yield Figure(name="I3D's logits:", value=_distance(found, exact), most=LOGITS)


def precision() -> Iterator[Figure]:
    """Losses of tiny networks with a group withheld, in every precision that training has."""
    for name in BACKBONES:
        torch.manual_seed(0)
        vae = PredictiveVAE(shipped_backbone(name).build())
        clip = torch.rand(2, 3, 9, 32, 32, generator=torch.Generator().manual_seed(0)) * 2.0 - 1.0
        with torch.no_grad():
            exact = _losses(copy.deepcopy(vae).double(), clip.double())
            for dtype, most in LOSSES.items():
                network = cast_parameters(copy.deepcopy(vae).to(_device()), dtype)
                what = str(dtype).removeprefix("torch.")
                for loss, found in _losses(network, clip.to(_device(), dtype)).items():
                    far = _distance(found, exact[loss])
                    yield Figure(name=f"{name}, {what}, {loss}:", value=far, most=most)


def matrix_product() -> Iterator[Figure]:
    """The speed of large products and convolutions in the precision of training."""
    device = _device()
    dtype = torch.bfloat16 if device == "cuda" else torch.float32
    for name, rate in kernel_rates(torch.device(device), dtype).items():
        yield Figure(name=f"{name}:", value=rate / 1e12, unit="TFLOP/s")


def _losses(vae: PredictiveVAE, clip: Tensor) -> dict[str, Tensor]:
    """Each loss of Eq. 1 that needs no other network, over the batch."""
    recon, mean, logvar = (part.double() for part in vae(clip, 1))
    return {
        "mse": squared_error(recon, clip.double()).mean(),
        "diff": temporal_difference(recon, clip.double()).mean(),
        "kl": kl_divergence(Posterior(mean, logvar)).mean(),
    }


def _distance(found: Tensor, exact: Tensor) -> float:
    """Largest difference, relative to the largest value."""
    return float((found.double().cpu() - exact).abs().max() / exact.abs().max())


def _device() -> str:
    return "cuda" if torch.cuda.is_available() else "cpu"
