"""One network with its optimizer and exponential moving average (EMA), sharded by ZeRO."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from copy import deepcopy
from pathlib import Path
from typing import Any

import deepspeed
import torch
from deepspeed.utils import safe_get_full_fp32_param
from torch import Tensor, nn

from pvvae import distributed
from pvvae.engine.buffers import TrainingState, hold_state_in_buffers
from pvvae.engine.gradients import Gradients, OrderedReduction
from pvvae.engine.observers import report_communication, with_own_outputs
from pvvae.engine.processes import deepspeed_engine
from pvvae.engine.segments import channels_first, compile_segments, leave_hooks_out, recompute
from pvvae.engine.settings import (
    EngineConfig,
    OptimizerConfig,
    check_precision,
    deepspeed_settings,
    overridden,
)
from pvvae.engine.sharding import Sharding
from pvvae.engine.update import pending_update
from pvvae.files import write_json
from pvvae.run.fragments import AVERAGE, WEIGHT, Fragment, FragmentReader, write_fragments
from pvvae.training.monitoring.phases import phase


class Engine:
    """Forward pass, backward pass and optimizer step of one network.

    Each network has its own engine. Never backpropagate through two engines at once: detach the
    tensor between them, and call the second network directly (see ``objective.frozen``).
    """

    def __init__(
        self,
        network: nn.Module,
        *,
        config: EngineConfig,
        optimizer: OptimizerConfig,
        accumulation: int,
        sp_size: int = 1,
        frozen: nn.Module | None = None,
        name: str | None = None,
    ) -> None:
        """Shard ``network``; only parameters that require gradients now are trained.

        Args:
            network: the module to train, with initial weights that are equal on all processes.
            config: sharding and precision.
            optimizer: the optimizer's name and hyperparameters.
            accumulation: backward passes per step on this process.
            sp_size: the number of processes that share each clip.
            frozen: a part of the network that does not train, and runs in evaluation mode.
            name: for a run's second engine, the word that sets its logs and profiles apart.

        Raises:
            ConfigError: if the GPU lacks the precision.
        """
        check_precision(config)
        former = hold_state_in_buffers(network, frozen=frozen)
        trainable = [p for p in network.parameters() if p.requires_grad]
        settings = deepspeed_settings(
            config,
            optimizer,
            elements=sum(p.numel() for p in trainable),
            accumulation=accumulation,
            on_cpu=not torch.cuda.is_available(),
        )
        if name is not None:
            settings = with_own_outputs(settings, name)
        self.config = config
        self._settings = deepcopy(settings)  # DeepSpeed removes some as it reads them
        self.trained = sum(p.numel() for p in trainable)
        """Number of trainable parameters, before sharding."""
        if config.memory_format == "channels_first":
            channels_first(network)
        if config.compile:
            compile_segments(network)
        recompute(network, config.activation_checkpointing)
        self._in_order = OrderedReduction(network)
        self._frozen = _frozen_weights(network) if distributed.is_main() else {}
        self._engine = deepspeed_engine(network, trainable, settings)
        self._engine.begin_reporting(name)
        self._optimizer = self._engine.optimizer
        # ZeRO 0 clips in _step, where the norm is known; DeepSpeed would compute it again.
        self._engine.clip_fp32_gradients = lambda: None
        self._in_order.attach(self._engine, self._optimizer)
        self.state = TrainingState(
            network, dtype=self.dtype, sp_size=sp_size, former_parameters=former, frozen=frozen
        )
        """The network's buffers and running statistics."""
        if config.compile and config.zero_stage == 3:
            leave_hooks_out(network)
        self._sharding = Sharding(
            network, self._optimizer, zero_stage=config.zero_stage, states=optimizer.states
        )
        if (update := optimizer.build(network, self._sharding, config)) is not None:
            # DeepSpeed calls this once the gradient is accumulated, reduced and clipped.
            self._sharding.inner.step = lambda: update(pending_update(self._sharding))
        self._gradients = Gradients(network, self._optimizer, self._sharding)
        self.gradient_norm = 0.0
        """Norm of the last step's gradient, before clipping."""
        self._updates = 0  # counted here, since reading the optimizer's count waits for the GPU
        self.has_clean_average = False
        """Whether the EMA leaves out the initial weights; a trainer sets what its run says."""
        self._average: list[Tensor] | None = None
        if config.ema_decay is not None:
            self._average = [shard.detach().clone() for shard in self._sharding.weights()]

    def store_settings(self, run: Path, *, name: str) -> None:
        """Write the config that DeepSpeed received to RUN/deepspeed/NAME.json."""
        if distributed.is_main():
            write_json(run / "deepspeed" / f"{name}.json", self._settings)

    @property
    def network(self) -> nn.Module:
        """The underlying module, without the hooks that the engine puts on its output."""
        return self._engine.module  # type: ignore[no-any-return]

    @property
    def sharding(self) -> Sharding:
        """This process's part of the fp32 weights and of the optimizer's state."""
        return self._sharding

    @property
    def dtype(self) -> torch.dtype:
        """The compute precision."""
        return torch.bfloat16 if self.config.precision == "bf16" else torch.float32

    def __call__(self, *inputs: Any) -> Any:
        """Run the network's forward pass through DeepSpeed."""
        try:
            return self._engine(*inputs)
        except RuntimeError as error:
            named = self.network.named_buffers()
            wide = [name for name, one in named if one.dtype == torch.float32 != self.dtype]
            if wide and "type" in str(error):
                error.add_note(
                    f"Buffers such as {wide[0]} stay in float32 under bf16; if one caused this, "
                    "use it as buffer.to(x.dtype)."
                )
            raise

    def backward(self, loss: Tensor) -> None:
        """Accumulate gradients; the last of ``accumulation`` calls reduces them over processes.

        Raises:
            RuntimeError: naming the trained parameters that the loss does not depend on.
        """
        with phase("backward"):
            self._engine.backward(loss)

    def note_unused(self, names: set[str]) -> None:
        """From now on, add parameters without a gradient to ``names`` instead of refusing them."""
        assert distributed.world_size() == 1
        assert self.config.zero_stage < 3
        self._in_order.unused = names

    def step(self, *, lr: float) -> None:
        """Call after each backward pass. Updates the weights after the step's last one."""
        norm = self._step(lr)
        if norm is not None:
            self.gradient_norm = float(norm)

    def step_finite(self, *, lr: float, square: Tensor | None = None) -> Tensor:
        """Update the weights with a gradient known to be finite, and return its norm (a scalar).

        This does not synchronize with the GPU. The caller must do so, by reading the norm, before
        the next forward pass: with overlap, ZeRO 3 gathers the new weights on a CUDA stream that
        does not wait for the update.
        ``square`` is the gradient's squared norm, if the caller has it.
        """
        with phase("optimizer"), self._gradients.known_finite():
            norm = self._step(lr, square)
        assert norm is not None, "backward passes of this step are missing"
        return torch.as_tensor(norm).to(distributed.device(), torch.float64).reshape(())

    def _step(self, lr: float, square: Tensor | None = None) -> Tensor | float | None:
        """Advance gradient accumulation. At its end, update and return the gradient norm."""
        for group in self._optimizer.param_groups:
            group["lr"] = lr
        boundary = self._engine.is_gradient_accumulation_boundary()
        norm: Tensor | float | None = None
        if boundary and self.config.zero_stage == 0:
            # DeepSpeed computes no norm under ZeRO 0, but every process has the full gradient.
            norm = self._gradients.clip(self.config.gradient_clipping, square=square)
        self._engine.step()
        if not boundary:
            self.state.end_micro_batch()
            return None
        self.state.end_step(applied=True)
        if self.config.zero_stage > 0:
            norm = self._engine.get_global_grad_norm()
        if self._average is not None and self._engine.was_step_applied():
            self._updates += 1
            decay = self.config.decay_at(self._updates, clean=self.has_clean_average)
            for mean, shard in zip(self._average, self._sharding.weights(), strict=True):
                mean.lerp_(shard.detach(), 1.0 - decay)
        return norm

    @property
    def at_boundary(self) -> bool:
        """Whether the current backward pass is the last one of the step."""
        return bool(self._engine.is_gradient_accumulation_boundary())

    def gradient_square(self) -> Tensor:
        """This process's share of the squared gradient norm, a scalar.

        Valid after the step's last backward pass. The shares sum to the full squared norm.
        """
        return self._gradients.square()

    def parameter_squares(self) -> dict[str, float]:
        """The squared norm of each parameter's gradient, before clipping; a collective call.

        They are those of the latest :func:`step_all_or_none`, also if it skipped the step.
        """
        return self._gradients.by_parameter()

    def skip(self) -> None:
        """End the step and discard its gradient, without updating anything."""
        self.state.end_step(applied=False)
        if self.config.zero_stage == 0 and self.config.precision == "fp32":
            with overridden(self._optimizer, step=lambda: None):  # it would apply any gradient
                self._engine.step()
            return
        # All other optimizers skip a non-finite gradient and reset their own state.
        with self._gradients.forced_overflow():
            self._engine.step()
        assert not self._engine.was_step_applied()

    def elements(self) -> dict[str, int]:
        """The number of elements of each kind of state on this process, including padding."""
        state = {kind: sum(flat.numel() for flat in flats) for kind, flats in self._kept()}
        return {"network": self._sharding.network_elements(), **state}

    def weights(self, *, averaged: bool = False) -> dict[str, Tensor]:
        """Gather full fp32 weights on the main process's CPU; empty elsewhere. Collective."""
        if not averaged:
            return self._gather()
        with self.averaged():
            return self._gather()

    @contextmanager
    def averaged(self) -> Iterator[None]:
        """Temporarily swap in the EMA weights, if there are any; a collective call."""
        if self._average is None:
            yield
            return
        self._swap_average()
        try:
            yield
        finally:
            self._swap_average()

    def snapshot(self) -> Callable[[Path], list[Path]]:
        """Copy this process's shard, and return a function that writes the copy to a folder.

        Together the shards hold the weights, optimizer state and EMA, and can be loaded by any
        number of processes under any ZeRO stage (see :mod:`pvvae.run.fragments`). The main process
        adds frozen parameters and buffers. Nothing is gathered. A collective call.
        """
        report_communication()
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
        self.state.is_resumed = True
        self.state.begin_step()
        self._sharding.steps = self._updates = saved.steps
        self._engine.count_from(saved.steps)
        self._sharding.copy_to_compute_weights()

    def _kept(self) -> Iterator[tuple[str, list[Tensor]]]:
        """Yield each kind of state (weights, the optimizer's, EMA) with its flat tensors."""
        yield WEIGHT, self._sharding.weights()
        for kind in self._sharding.states:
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
        buffers = (dict(self.network.named_buffers()) | self.state.unchanged()).items()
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
    """Copy the frozen parameters before DeepSpeed casts them to bf16.

    A VAE may decode a denoiser's latents only if a hash of its encoder's weights matches the
    encoder that made them. Fine-tuning the decoder must therefore preserve those weights exactly.
    """
    named = network.named_parameters()
    return {name: p.detach().float().cpu().clone() for name, p in named if not p.requires_grad}


def step_all_or_none(rates: Mapping[Engine, float], *, losses: Iterable[Tensor]) -> bool:
    """Call after each backward pass. After the step's last one, update all engines or none.

    The update happens only if all losses and gradients are finite on every process, which one small
    all-reduce decides. Losses are checked too, because a loss can be infinite while its gradient is
    finite. DeepSpeed's own handling is not enough: ZeRO 0 in fp32 applies any gradient, and the
    other stages would skip one engine but update the other.

    A gradient whose squared norm overflows float32 counts as not finite.

    Args:
        rates: learning rate of each engine that has just done a backward pass.
        losses: this process's losses, accumulated over the step.

    Returns:
        False if the step was skipped, leaving weights, optimizer state and EMA unchanged.
    """
    if not all(engine.at_boundary for engine in rates):
        for engine, rate in rates.items():
            engine.step(lr=rate)
        return True
    squares = [engine.gradient_square() for engine in rates]
    squares += [loss.detach().to(squares[0]) * 0.0 for loss in losses]  # 0, or NaN
    totals = distributed.sum_(torch.stack(squares))
    if not totals.isfinite().all():
        for engine in rates:
            engine.skip()
        return False
    pairs = zip(rates.items(), totals, strict=False)
    norms = torch.stack([engine.step_finite(lr=lr, square=total) for (engine, lr), total in pairs])
    for engine, norm in zip(rates, norms.tolist(), strict=True):
        engine.gradient_norm = norm
    return True
