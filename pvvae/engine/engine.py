"""One network with its optimizer and moving average, sharded by ZeRO."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import deepspeed
import torch
from deepspeed.utils import safe_get_full_fp32_param
from torch import Tensor, nn

from pvvae import distributed
from pvvae.engine.activation_checkpointing import recompute
from pvvae.engine.compile import compile_segments, leave_hooks_out
from pvvae.engine.gradient_order import OrderedReduction
from pvvae.engine.gradients import Gradients
from pvvae.engine.precision import check_precision
from pvvae.engine.reduction import deepspeed_engine
from pvvae.engine.settings import EngineConfig, OptimizerConfig, deepspeed_settings
from pvvae.engine.sharding import MOMENTS, Sharding
from pvvae.run.fragments import AVERAGE, WEIGHT, Fragment, FragmentReader, write_fragments


class Engine:
    """Forward, backward and step of one network.

    Two networks are two engines. Never backpropagate through one engine's output into another's
    graph: cut the graph and use the other network itself (see ``objective.frozen``).
    """

    def __init__(
        self,
        network: nn.Module,
        *,
        config: EngineConfig,
        optimizer: OptimizerConfig,
        accumulation: int,
    ) -> None:
        """Shard ``network``; only parameters that require gradients now are trained.

        Args:
            network: with its initial weights, equal on all processes.
            config: sharding and precision.
            optimizer: AdamW's constants.
            accumulation: backward passes of this process in one step.

        Raises:
            ConfigError: for a precision that this GPU has not.
        """
        check_precision(config)
        trainable = [p for p in network.parameters() if p.requires_grad]
        settings = deepspeed_settings(
            config,
            optimizer,
            elements=sum(p.numel() for p in trainable),
            accumulation=accumulation,
            on_cpu=not torch.cuda.is_available(),
        )
        self.config = config
        self.trained = sum(p.numel() for p in trainable)
        """Elements that are trained, over all processes."""
        if config.compile:
            compile_segments(network)
        recompute(network, config.activation_checkpointing)
        in_order = OrderedReduction(network)
        self._frozen = _frozen_weights(network) if distributed.is_main() else {}
        self._engine = deepspeed_engine(network, trainable, settings)
        self._optimizer = self._engine.optimizer
        in_order.attach(self._engine, self._optimizer)
        if config.compile and config.zero_stage == 3:
            leave_hooks_out(network)
        self._sharding = Sharding(network, self._optimizer, zero_stage=config.zero_stage)
        self._gradients = Gradients(network, self._optimizer)
        self.gradient_norm = 0.0
        """Norm of the last step's gradient, before clipping."""
        self._updates = 0  # counted here, since reading the optimizer's count waits for the GPU
        self._average: list[Tensor] | None = None
        if config.ema_decay is not None:
            self._average = [shard.detach().clone() for shard in self._sharding.weights()]

    @property
    def network(self) -> nn.Module:
        """The network itself, without the engine's hooks on its output."""
        return self._engine.module  # type: ignore[no-any-return]

    @property
    def dtype(self) -> torch.dtype:
        """What the network computes in."""
        return torch.bfloat16 if self.config.precision == "bf16" else torch.float32

    def __call__(self, *inputs: Any) -> Any:
        """Run the network on what its ``forward`` takes."""
        return self._engine(*inputs)

    def backward(self, loss: Tensor) -> None:
        """Accumulate gradients; the last of ``accumulation`` calls reduces them over processes.

        Raises:
            RuntimeError: naming the trained parameters that the loss does not depend on.
        """
        self._engine.backward(loss)

    def step(self, *, lr: float) -> None:
        """Count one backward pass; after the last one of the step, update the weights."""
        norm = self._step(lr)
        if norm is not None:
            self.gradient_norm = float(norm)

    def step_finite(self, *, lr: float) -> Tensor:
        """Update the weights with a gradient that is known to be finite; returns its norm ().

        This does not wait for the GPU. The caller must read the norm before the next forward pass:
        with overlap, ZeRO 3 gathers the new weights on a stream that waits for no other.
        """
        with self._gradients.known_finite():
            norm = self._step(lr)
        assert norm is not None, "backward passes of this step are missing"
        return torch.as_tensor(norm).to(distributed.device(), torch.float64).reshape(())

    def _step(self, lr: float) -> Tensor | float | None:
        """Count one backward pass; the gradient's norm if it was the last of the step."""
        for group in self._optimizer.param_groups:
            group["lr"] = lr
        boundary = self._engine.is_gradient_accumulation_boundary()
        norm: Tensor | float | None = None
        if boundary and self.config.zero_stage == 0:
            # DeepSpeed knows no norm here: plain AdamW, gradients whole on every process.
            grads = [p.grad for p in self.network.parameters() if p.grad is not None]
            norm = torch.nn.utils.get_total_norm(grads)
        self._engine.step()
        if not boundary:
            return None
        if self.config.zero_stage > 0:
            norm = self._engine.get_global_grad_norm()
        if self._average is not None and self._engine.was_step_applied():
            self._updates += 1
            decay = self.config.decay_at(self._updates)
            for mean, shard in zip(self._average, self._sharding.weights(), strict=True):
                mean.lerp_(shard.detach(), 1.0 - decay)
        return norm

    @property
    def at_boundary(self) -> bool:
        """Whether the last backward pass of a step is done or going on."""
        return bool(self._engine.is_gradient_accumulation_boundary())

    def gradient_square(self) -> Tensor:
        """This process's part () of the squared norm of the step's whole gradient.

        Once the last backward pass is done; the sum over processes is the square itself.
        """
        return self._gradients.square()

    def skip(self) -> None:
        """Count the last backward pass of a step and forget its gradient; nothing else changes."""
        if self.config.zero_stage == 0 and self.config.precision == "fp32":
            self._optimizer.step = lambda: None  # plain AdamW would take whatever there is
            self._engine.step()
            del self._optimizer.step
            return
        # Every other optimizer refuses a gradient that is not finite, and cleans up after itself.
        with self._gradients.forced_overflow():
            self._engine.step()
        assert not self._engine.was_step_applied()

    def elements(self) -> dict[str, int]:
        """How many elements this process holds, padding included, by what they are."""
        state = {kind: sum(flat.numel() for flat in flats) for kind, flats in self._kept()}
        return {"network": self._sharding.network_elements(), **state}

    def weights(self, *, averaged: bool = False) -> dict[str, Tensor]:
        """Whole fp32 weights on the CPU of the main process, empty elsewhere; a collective call."""
        if not averaged:
            return self._gather()
        with self.averaged():
            return self._gather()

    @contextmanager
    def averaged(self) -> Iterator[None]:
        """Let the network have the averaged weights meanwhile, if any are kept; collective."""
        if self._average is None:
            yield
            return
        self._swap_average()
        try:
            yield
        finally:
            self._swap_average()

    def snapshot(self) -> Callable[[Path], list[Path]]:
        """Copy this process's part; what is returned writes the copy into a folder, at any time.

        The folder then holds the network, the optimizer's state and the average, to be taken up by
        any number of processes under any ZeRO stage, see :mod:`pvvae.run.fragments`. The main
        process has what is not trained; nothing else is gathered. A collective call.
        """
        kept = dict(self._kept())
        fragments = [
            Fragment(p.name, p.start, {k: p.of(flats).cpu().clone() for k, flats in kept.items()})
            for p in self._sharding.places
            if self.config.zero_stage > 0 or distributed.is_main()
        ]
        untrained = self._untrained()
        steps, shapes = self._sharding.steps, self._sharding.shapes
        name = f"part_{distributed.rank():05d}.safetensors"

        def write(folder: Path) -> list[Path]:
            if not fragments:
                return []
            path = folder / name
            write_fragments(path, fragments, untrained=untrained, steps=steps, shapes=shapes)
            return [path]

        return write

    def load(self, folder: Path) -> None:
        """Restore exactly what :meth:`snapshot` wrote; a collective call."""
        saved = FragmentReader(folder)
        for kind, flats in self._kept():
            for place in self._sharding.places:
                place.of(flats).copy_(saved.read(kind, place.name, place.start, place.length))
        buffers = dict(self.network.named_buffers())
        for name, value in saved.untrained(buffers).items():
            buffers[name].copy_(value)
        self._sharding.steps = self._updates = saved.steps
        self._sharding.copy_to_compute_weights()

    def _kept(self) -> Iterator[tuple[str, list[Tensor]]]:
        """Kinds of values that make up the engine's state, each in its flat tensors."""
        yield WEIGHT, self._sharding.weights()
        for kind in MOMENTS:
            yield kind, self._sharding.moments(kind)
        if self._average is not None:
            yield AVERAGE, self._average

    def _swap_average(self) -> None:
        assert self._average is not None
        for shard, mean in zip(self._sharding.weights(), self._average, strict=True):
            held = shard.data.clone()
            shard.data.copy_(mean)
            mean.copy_(held)
        self._sharding.copy_to_compute_weights()

    def _gather(self) -> dict[str, Tensor]:
        return self._trained() | self._untrained()

    def _untrained(self) -> dict[str, Tensor]:
        """Frozen parameters and buffers, on the main process."""
        if not distributed.is_main():
            return {}
        kept = self.network.state_dict().keys()
        buffers = self.network.named_buffers()
        return self._frozen | {n: b.detach().cpu().clone() for n, b in buffers if n in kept}

    def _trained(self) -> dict[str, Tensor]:
        whole: dict[str, Tensor] = {}
        for name, parameter in self.network.named_parameters():
            if parameter.requires_grad:
                value = self._whole(parameter)
                if distributed.is_main():
                    whole[name] = value.detach().float().cpu().clone()
        return whole

    def _whole(self, parameter: nn.Parameter) -> Tensor:
        if self.config.zero_stage > 0:
            value = safe_get_full_fp32_param(parameter)
            if value is not None:
                return value  # type: ignore[no-any-return]
        with deepspeed.zero.GatheredParameters([parameter], enabled=self.config.zero_stage == 3):
            return parameter.detach().clone()


def _frozen_weights(network: nn.Module) -> dict[str, Tensor]:
    """The frozen parameters as they are before an engine rounds them to bf16.

    A decoder may draw a denoiser's latents if a digest of its encoder's bits says that this one
    made them, and training the decoder alone must not change that.
    """
    named = network.named_parameters()
    return {name: p.detach().float().cpu().clone() for name, p in named if not p.requires_grad}


def step_all_or_none(rates: Mapping[Engine, float], *, losses: Iterable[Tensor]) -> bool:
    """Count one backward pass of each engine; after the last one of a step, update all or none.

    They are updated if every process's losses and every engine's gradient are finite. One
    all-reduce of a few numbers makes that one answer for all processes: ZeRO has summed gradients
    over processes by then, so that what spoils one process's has spoilt all, but a loss can be
    infinite where its gradient is not. Left to itself ZeRO 0 in fp32 takes any gradient, and the
    others skip one engine without a word to the other.

    A gradient whose squared norm overflows float32 counts as not finite.

    Args:
        rates: learning rate of each engine that has just done a backward pass.
        losses: of the whole step on this process.

    Returns:
        False if the step was skipped: no weight, moment or average has changed.
    """
    if not all(engine.at_boundary for engine in rates):
        for engine, rate in rates.items():
            engine.step(lr=rate)
        return True
    squares = [engine.gradient_square() for engine in rates]
    squares += [loss.detach().to(squares[0]) * 0.0 for loss in losses]  # 0, or NaN
    if not distributed.sum_(torch.stack(squares)).isfinite().all():
        for engine in rates:
            engine.skip()
        return False
    norms = torch.stack([engine.step_finite(lr=rate) for engine, rate in rates.items()])
    for engine, norm in zip(rates, norms.tolist(), strict=True):
        engine.gradient_norm = norm
    return True
