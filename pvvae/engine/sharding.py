"""Which process holds which part of which parameter, for all ZeRO stages."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn

from pvvae import distributed

MOMENTS = ("exp_avg", "exp_avg_sq")
"""torch's names for AdamW's first and second moments."""


@dataclass(frozen=True)
class Place:
    """A slice of one flattened parameter, and its location in this process's flat tensors."""

    name: str
    start: int
    """Start of the slice in the flattened parameter."""
    length: int
    flat: int
    """Which of the process's flat tensors holds it."""
    offset: int
    """Start of the slice in that tensor."""

    def of(self, flats: list[Tensor]) -> Tensor:
        """The slice, (length,), as a view into one of ``flats``."""
        return flats[self.flat].detach().view(-1).narrow(0, self.offset, self.length)


class Sharding:
    """The fp32 weights and optimizer state that one process holds."""

    def __init__(
        self,
        network: nn.Module,
        optimizer: Any,
        *,
        zero_stage: int,
        states: tuple[str, ...] = MOMENTS,
    ) -> None:
        """Describe ``network`` as DeepSpeed's ``optimizer`` has sharded it."""
        self._trained = {n: p for n, p in network.named_parameters() if p.requires_grad}
        self._optimizer, self._stage = optimizer, zero_stage
        self.inner = optimizer if zero_stage == 0 else optimizer.optimizer
        """The torch optimizer within DeepSpeed's, whose parameters are :meth:`weights`."""
        self.states = states
        """Names of the tensors that the optimizer keeps beside each of :meth:`weights`."""
        self.places = list(self._places())
        """The slices that this process holds. Under ZeRO 0, every process holds everything."""

    @property
    def shapes(self) -> dict[str, torch.Size]:
        """Shapes of the trainable parameters before sharding."""
        sized = self._trained.items()
        return {n: p.ds_shape if self._stage == 3 else p.shape for n, p in sized}  # type: ignore[attr-defined]

    @property
    def is_split(self) -> bool:
        """Whether the weights are partitioned over the processes, instead of replicated."""
        return self._stage > 0

    def network_elements(self) -> int:
        """Trainable elements that the module holds on this process between passes."""
        if self._stage < 3:
            return sum(p.numel() for p in self._trained.values())
        kept = self._trained.values()
        return sum(p.ds_numel if p.ds_persist else p.ds_tensor.numel() for p in kept)  # type: ignore[attr-defined]

    def weights(self) -> list[Tensor]:
        """fp32 weights: flat shards or (ZeRO 0) whole parameters."""
        if self._stage == 0:
            return list(self._trained.values())
        if self._stage == 3:
            return list(self._optimizer.fp32_partitioned_groups_flat)
        return list(self._optimizer.single_partition_of_fp32_groups)

    def moments(self, kind: str) -> list[Tensor]:
        """The optimizer state ``kind``, laid out like :meth:`weights`; zero before any step."""
        return [self._state(flat)[kind] for flat in self.weights()]

    @property
    def steps(self) -> int:
        """The number of updates that the optimizer has made."""
        return int(self._state(self.weights()[0])["step"])

    @steps.setter
    def steps(self, steps: int) -> None:
        for flat in self.weights():
            self._state(flat)["step"].fill_(steps)

    def copy_to_compute_weights(self) -> None:
        """Copy the fp32 master weights into the module's parameters; a collective call."""
        if self._stage == 3:
            self._spread_partitioned()
        elif self._stage > 0:
            self._optimizer.update_lp_params()

    def _spread_partitioned(self) -> None:
        optimizer = self._optimizer
        # After a forward pass without a backward pass, some parameters are still gathered (those
        # within stage3_max_reuse_distance), and the next step would use their old values.
        optimizer.parameter_offload.partition_all_parameters()
        for flat, half, group in zip(
            optimizer.fp32_partitioned_groups_flat,
            optimizer.fp16_partitioned_groups_flat,
            optimizer.fp16_partitioned_groups,
            strict=True,
        ):
            half.data.copy_(flat.data)
            for partition, value in zip(group, optimizer.unflatten(half, group), strict=True):
                partition.data = value.data
        # Persistent parameters must stay gathered between steps.
        whole = list(optimizer.persistent_parameters)
        if whole:
            whole[0].all_gather(whole)
        # With overlap, DeepSpeed gathers on a separate CUDA stream that does not wait for this one.
        if torch.cuda.is_available():
            torch.cuda.current_stream().synchronize()

    def _state(self, flat: Tensor) -> dict[str, Any]:
        state: dict[str, Any] = self.inner.state[flat]
        if not state:  # AdamW creates it at its first step
            state["step"] = torch.zeros((), device=flat.device)  # the fused kernel reads it there
            state |= {kind: torch.zeros_like(flat.detach()) for kind in self.states}
        return state

    def _places(self) -> Iterator[Place]:
        for number, (name, parameter) in enumerate(self._trained.items()):
            if self._stage == 0:
                yield Place(name, 0, parameter.numel(), number, 0)
            elif self._stage == 3:
                yield from self._partition(name, parameter)
            elif (found := parameter._hp_mapping) is not None:  # type: ignore[attr-defined]
                here, there = found.lp_fragment_address, found.hp_fragment_address
                group = found.param_group_index
                yield Place(name, here.start, here.numel, group, there.start)

    def _partition(self, name: str, parameter: Any) -> Iterator[Place]:
        position = self._optimizer.grad_position[self._optimizer.get_param_id(parameter)]
        group, offset, size = position
        start = distributed.rank() * size
        length = min(size, parameter.ds_numel - start)  # the last partitions are padded
        if length > 0:
            yield Place(name, start, length, group, offset)
