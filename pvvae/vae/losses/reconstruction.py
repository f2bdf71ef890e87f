"""L_MSE and L_Diff of Eq. 1: error of frames, and of their temporal differences."""

import torch
from torch import Tensor

from arch.interface import Posterior


def kl_divergence(
    posterior: Posterior, observed: Tensor | None = None, *, kept: Tensor | None = None
) -> Tensor:
    """KL to the standard normal, as the mean over one clip's observed latent elements: -> (B,).

    A mean, because the sum over a clip weighs long clips more than images, and peers' weights
    cannot be compared until their different sums are undone. Groups that were dropped carry no
    posterior and do not count.

    Args:
        posterior: moments (B, c, t, h, w).
        observed: (B,) number of leading groups that were observed; None means all.
        kept: (B, 1, t, h, w), 1 at the cells that count; it replaces ``observed``.
    """
    mean, logvar = posterior.mean.float(), posterior.logvar.float()
    element = 0.5 * (mean.square() + logvar.exp() - 1.0 - logvar)
    if kept is not None:
        return (element * kept).flatten(1).mean(1) / kept.flatten(1).mean(1)
    group = element.mean(dim=(1, 3, 4))  # (B, t)
    if observed is None:
        return group.mean(1)
    mask = torch.arange(group.shape[1], device=group.device) < observed[:, None]
    return (group * mask).sum(1) / observed


def squared_error(recon: Tensor, x: Tensor, weights: Tensor | None = None) -> Tensor:
    """Mean squared error of each clip: (B, C, T, H, W) twice -> (B,). L_MSE, section 3.2."""
    return _mean_square(recon - x, weights)


def temporal_difference(recon: Tensor, x: Tensor, weights: Tensor | None = None) -> Tensor:
    """Mean squared error between frame-to-frame changes of each clip: -> (B,). L_Diff, section 3.2.

    Still regions cancel out of it, so that copying them earns nothing: the motion-aware objective.
    The paper gives no norm; the square is ours, as in L_MSE.
    An image has no changes: for T = 1 the loss is zero, not NaN.
    A change takes the smaller of its two pixels' ``weights`` (B, 1, T, H, W), so that a badly
    predicted frame does not pull the observed frame next to it at full weight.
    """
    if x.shape[2] == 1:
        return recon.new_zeros(recon.shape[0])
    weights = None if weights is None else _change_weights(weights)
    return _mean_square((recon - x).diff(dim=2), weights)  # over (B, C, T - 1, H, W)


def errors_and_gradient(
    recon: Tensor, x: Tensor, weights: Tensor | None, *, weight_mse: float, weight_diff: float
) -> tuple[dict[str, Tensor], Tensor]:
    """L_MSE and L_Diff as means () over the clips, and the gradient of their sum at ``recon``.

    All weights apply to the gradient only. Autograd on the two functions above gives the same
    numbers with four times as many passes over the pixels.
    """
    error = recon.detach() - x.detach()
    change = error.diff(dim=2)
    losses = {
        name: torch.linalg.vector_norm(e, dim=-1).square().sum() / max(e.numel(), 1)
        for name, e in (("mse", error), ("diff", change))
    }
    gradient = error.mul_(2 * weight_mse / error.numel())
    if weights is not None:
        gradient *= weights
        change *= _change_weights(weights)
    factor = 2 * weight_diff / max(change.numel(), 1)
    gradient[:, :, 1:].add_(change, alpha=factor)
    gradient[:, :, :-1].sub_(change, alpha=factor)
    return losses, gradient


def _change_weights(weights: Tensor) -> Tensor:
    return torch.minimum(weights[:, :, 1:], weights[:, :, :-1])


def _mean_square(errors: Tensor, weights: Tensor | None) -> Tensor:
    squares = errors.square()
    return (squares if weights is None else squares * weights).flatten(1).mean(1)
