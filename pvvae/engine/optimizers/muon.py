"""Muon: each weight matrix moves along its orthogonalised momentum.

Sources: Jordan et al. (2024) for the iteration, and Liu et al. (arXiv 2502.16982) for the factor
that gives the update AdamW's usual size. DeepSpeed 0.19.8's own Muon is not used: it orthogonalises
each 3 x 3 slice of a 3D kernel separately, and under ZeRO 1 to 3 it clips the update instead of the
gradient.
"""

import functools
import math
from collections.abc import Mapping, Sequence
from dataclasses import astuple, dataclass
from itertools import chain
from typing import Annotated

import torch
from torch import Tensor, nn
from torch.optim.adamw import adamw

from arch.ranges import Range
from arch.registry import register
from pvvae import distributed
from pvvae.engine.matrices import Batch, MatrixExchange, matrices_of, planned_holders, schedule
from pvvae.engine.settings import EngineConfig, OptimizerConfig
from pvvae.engine.sharding import Sharding
from pvvae.engine.update import Slice, Update, UpdateCost

QUINTIC = (3.4445, -4.775, 2.0315)
ITERATIONS = 5
"""Jordan's Newton-Schulz iteration, which takes singular values to between about 0.7 and 1.2."""
GROUPS = (2, 3)
"""Iterations that work on one Gram matrix, which saves a long matrix up to 60% of its operations.
Each multiplies the rounding errors by up to 12, so bf16 is too coarse for this."""
ADAMW_RMS = 0.2
"""Typical root mean square of AdamW's update at a rate of 1 (Liu et al.)."""
RATE_AT_WIDTH_ONE = 0.512
"""Muon's ``lr: auto`` is this divided by the width; from our sweeps in docs/results.md."""


@register(OptimizerConfig, "muon")
@dataclass(frozen=True, kw_only=True)
class MuonConfig(OptimizerConfig):
    """Muon for all linear layers and dense convolutions, and AdamW for the other parameters.

    The first, last and latent layers are included, since they give a VAE most of its gain. The
    first of ``betas`` is the Nesterov momentum, and ``lr`` is on AdamW's scale.
    """

    weight_decay: Annotated[float, Range(0.0, 100.0)] = 0.1
    """Decoupled weight decay of the matrices only. The default is that of ``torch.optim.Muon``:
    orthogonal updates never shrink, so without decay the weights of a long run keep growing."""

    @classmethod
    def rate_at_width(cls, width: int) -> float:
        """The learning rate for ``lr: auto``, proportional to 1 / width.

        1 / sqrt(width) would preserve the update's spectral norm, but the best rates fell faster.
        """
        return RATE_AT_WIDTH_ONE / width

    def build(self, network: nn.Module, sharding: Sharding, engine: EngineConfig) -> Muon:
        return Muon(self, network, sharding, engine)

    def cost(self, network: nn.Module, engine: EngineConfig, *, processes: int) -> UpdateCost:
        shapes = {name: p.shape for name, p in network.named_parameters() if p.requires_grad}
        holders = planned_holders(shapes, zero_stage=engine.zero_stage, processes=processes)
        rounds = [
            [astuple(_cost(batches, holders, rank, engine)) for rank, batches in enumerate(owned)]
            for owned in schedule(matrices_of(network, shapes), holders, processes=processes)
        ]
        if not rounds:
            return UpdateCost()
        # Every round waits for its slowest process.
        flops, moved, sent, launches, memory = torch.tensor(rounds, device="cpu").amax(1).T.tolist()
        return UpdateCost(
            flops=sum(flops),
            moved=sum(moved),
            sent=sum(sent),
            launches=sum(launches),
            memory=max(memory),
        )


class Muon:
    """Applies the Muon update to the parameter slices that this process holds."""

    def __init__(
        self, config: MuonConfig, network: nn.Module, sharding: Sharding, engine: EngineConfig
    ) -> None:
        matrices = matrices_of(network, sharding.shapes)
        # Most CPUs emulate bf16, many times more slowly than fp32.
        is_half = engine.precision == "bf16" and distributed.device().type != "cpu"
        dtype = torch.bfloat16 if is_half else torch.float32
        self._config, self._names = config, {matrix.name for matrix in matrices}
        self._exchange = MatrixExchange(matrices, sharding, dtype)

    def __call__(self, update: Update) -> None:
        """Take one step; a collective call."""
        config, momentum = self._config, self._config.betas[0]
        own = {name: one for name, one in update.slices.items() if name in self._names}
        self._adamw([one for name, one in update.slices.items() if name not in own], update)
        weights = [one.weight for one in own.values()]
        momenta = [one.states[0] for one in own.values()]
        directions = [one.gradient for one in own.values()]
        if own:
            torch._foreach_lerp_(momenta, directions, 1 - momentum)
            torch._foreach_lerp_(directions, momenta, momentum)
        self._exchange.apply(
            functools.partial(orthogonalised, eps=config.eps),
            dict(zip(own, directions, strict=True)),
            group=update.group,
        )
        if own:
            torch._foreach_mul_(weights, 1 - update.lr * config.weight_decay)
            torch._foreach_add_(weights, directions, alpha=-update.lr)

    def _adamw(self, slices: Sequence[Slice], update: Update) -> None:
        adamw(
            [one.weight for one in slices],
            [one.gradient for one in slices],
            [one.states[0] for one in slices],
            [one.states[1] for one in slices],
            [],
            list(update.steps.repeat(len(slices))),
            fused=True,
            amsgrad=False,
            maximize=False,
            beta1=self._config.betas[0],
            beta2=self._config.betas[1],
            lr=update.lr,
            weight_decay=0.0,
            eps=self._config.eps,
        )


def orthogonalised(matrices: Tensor, *, eps: float) -> Tensor:
    """Approximately orthogonalise matrices (n, rows, columns), scaled to an RMS of about 0.2.

    Rows and columns of zeros stay zero, and so does a whole matrix.
    """
    is_tall = matrices.shape[1] > matrices.shape[2]
    x = matrices / matrices.norm(dim=(1, 2), keepdim=True).clamp(min=eps)
    groups = _groups(*x.shape[1:], width=x.element_size())
    a, b, c = QUINTIC
    for number, iterations in enumerate(groups, start=1):
        scale = ADAMW_RMS * math.sqrt(max(x.shape[1:])) if number == len(groups) else 1.0
        gram = x.mT @ x if is_tall else x @ x.mT  # the smaller of the two
        # An iteration multiplies x by a + step, and the group so far by own + factor.
        own = a
        factor = step = torch.baddbmm(gram, gram, gram, beta=b, alpha=c)
        for _ in range(iterations - 1):
            half = torch.baddbmm(gram, step, gram, beta=a)
            gram = torch.baddbmm(half, half, step, beta=a)
            step = torch.baddbmm(gram, gram, gram, beta=b, alpha=c)
            pair = (factor, step) if is_tall else (step, factor)
            factor = torch.baddbmm(factor, *pair, beta=a).add_(step, alpha=own)
            own *= a
        pair = (x, factor) if is_tall else (factor, x)
        x = torch.baddbmm(x, *pair, beta=scale * own, alpha=scale)
    result: Tensor = x
    return result


def _groups(rows: int, columns: int, *, width: int) -> Sequence[int]:
    """The numbers of iterations that share a Gram matrix, for elements of ``width`` bytes."""
    saves = 2 * max(rows, columns) > 3 * min(rows, columns)
    return GROUPS if saves and width >= 4 else (1,) * ITERATIONS


def _cost(
    batches: Sequence[Batch],
    holders: Mapping[str, Mapping[int, int]],
    rank: int,
    engine: EngineConfig,
) -> UpdateCost:
    """Estimate one process's cost of orthogonalising its matrices in one round of exchanges."""
    width = 2 if engine.precision == "bf16" else 4
    flops = elements = travelling = passes = launches = 0
    for batch in batches:
        groups = _groups(batch[0].rows, batch[0].columns, width=width)
        launches += 4 + sum(5 * group - 2 for group in groups)
        for matrix in batch:
            short = min(matrix.rows, matrix.columns)
            square = matrix.parts * short**2
            for group in groups:
                flops += 4 * matrix.elements * short + 2 * (4 * group - 3) * square * short
                passes += 5 * matrix.elements + 12 * (group - 1) * square
    for matrix in chain(*batches):
        held = holders[matrix.name]
        elements += matrix.elements
        travelling += (sum(held.values()) - held[rank]) * (2 if engine.zero_stage else 1)
    return UpdateCost(
        flops=flops,
        # Six passes in fp32 beyond AdamW's, and eight to pack, normalise and unpack.
        moved=elements * (6 * 4 + 8 * width) + passes * width,
        sent=travelling * width,
        launches=20 + launches,
        memory=5 * elements * width,  # the buffer, two iterates, a Gram matrix and its polynomial
    )
