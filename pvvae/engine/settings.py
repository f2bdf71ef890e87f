"""The settings of the optimizer, of ZeRO and of torch's kernels."""

import math
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace
from typing import Annotated, Any, ClassVar, Literal, Self

import torch
import torch.utils.deterministic
from torch import nn

from arch.ranges import Decay, Range, Share, Step, Weight
from arch.registry import family_in, register
from pvvae.config import check_ranges, merge
from pvvae.config.deepspeed_file import check_passed
from pvvae.engine.segments import Recomputed
from pvvae.engine.sharding import MOMENTS, Sharding
from pvvae.engine.update import Update, UpdateCost
from pvvae.errors import ConfigError


@contextmanager
def overridden(owner: object, **values: object) -> Iterator[None]:
    """Temporarily set attributes of ``owner`` to ``values``, skipping those that it lacks."""
    with ExitStack() as stack:
        for name, value in values.items():
            if hasattr(owner, name):
                stack.callback(setattr, owner, name, getattr(owner, name))
                setattr(owner, name, value)
        yield


# --- The optimizer and ZeRO


@family_in("pvvae.engine.optimizers")
@dataclass(frozen=True, kw_only=True)
class OptimizerConfig:
    """AdamW: linear warm-up, then a cosine decay or a constant rate, with or without a cooldown.

    Another optimizer is a registered subclass that overrides :meth:`build`.
    """

    states: ClassVar[tuple[str, ...]] = MOMENTS
    """Names of the fp32 tensors that it keeps in the shape of each parameter. They are sharded,
    saved and planned for. The first is the gradient's moving average, with decay ``betas[0]``."""

    # A field, unlike a network's name, so that a stored config without it has the default.
    name: str = field(default="adamw", init=False)
    """The registered optimizer."""
    lr: Share = 5e-5
    """Base learning rate (section 4.1); with Muon, ``auto`` derives it from the network's width."""
    betas: tuple[Decay, Decay] = (0.9, 0.999)
    """Decay rates of AdamW's moments; the paper gives none, so these are AdamW's defaults."""
    eps: Annotated[float, Range(0.0, 1.0, above=True)] = 1e-8
    """Term added to AdamW's denominator; with 0, a zero gradient gives NaN."""
    weight_decay: Annotated[float, Range(0.0, 100.0)] = 0.0
    """Decoupled weight decay of AdamW. The paper gives none, and Latte's public code uses 0."""
    warmup: Step = 1_000
    """Steps of linear warm-up. The paper gives no length, so this is SSVAE's."""
    schedule: Literal["cosine", "constant", "cooldown"] = "cosine"
    """Learning rate schedule after the warm-up. ``cooldown`` is constant, and then falls linearly
    to zero."""
    final_ratio: Share = 0.1
    """Final learning rate of the cosine schedule, as a fraction of ``lr``: "decayed by a factor of
    10" (section 4.1)."""
    cooldown: Annotated[float, Range(0.0, 1.0, above=True)] = 0.2
    """Fraction of the steps, at the end of the run, over which the ``cooldown`` schedule lowers the
    learning rate to zero. A fifth matches a cosine decay in arXiv 2405.18392."""

    def __post_init__(self) -> None:
        check_ranges(self)

    def build(
        self, network: nn.Module, sharding: Sharding, engine: EngineConfig
    ) -> Callable[[Update], None] | None:
        """The function that updates a process's slices; None leaves it to torch's fused AdamW."""
        return None

    def cost(self, network: nn.Module, engine: EngineConfig, *, processes: int) -> UpdateCost:
        """The cost of an optimizer step beyond AdamW's, for a network on the meta device."""
        return UpdateCost()

    def for_probing(self) -> Self:
        """A copy that changes no weights, and keeps the last gradient as its first state."""
        return replace(self, lr=0.0, betas=(0.0, 0.999), schedule="constant")

    @classmethod
    def rate_at_width(cls, width: int) -> float | None:
        """The learning rate for ``lr: auto`` at this network width; None if there is no rule."""
        return None

    def cooldown_start(self, steps: int) -> int | None:
        """The first step of the cooldown in a run of ``steps``; None under other schedules."""
        if self.schedule != "cooldown":
            return None
        return steps - max(1, round(self.cooldown * steps))

    def rate(self, step: int, steps: int) -> float:
        """Learning rate of ``step`` (from 0) out of ``steps``."""
        rate = self.lr * (step + 1) / self.warmup if step < self.warmup else self.lr
        if (start := self.cooldown_start(steps)) is not None and step >= start:
            return rate * (steps - step) / (steps - start + 1)
        if step < self.warmup or self.schedule != "cosine":
            return rate
        part = (step - self.warmup) / max(1, steps - self.warmup)
        return self.lr * (
            self.final_ratio + (1 - self.final_ratio) * 0.5 * (1 + math.cos(math.pi * part))
        )


register(OptimizerConfig, "adamw")(OptimizerConfig)


@dataclass(frozen=True, kw_only=True)
class EngineConfig:
    """Sharding, precision and speed settings for training one network."""

    zero_stage: Literal[0, 1, 2, 3] = 2
    """What is sharded: 1 optimizer state, 2 also gradients, 3 also parameters."""
    precision: Literal["fp32", "bf16"] = "bf16"
    """Compute precision; bf16 keeps fp32 master weights in the optimizer."""
    gradient_clipping: Weight = 1.0
    """Maximum gradient norm; 0 turns clipping off. Open-Sora and LeanVAE clip their VAEs at 1."""
    bucket_elements: Annotated[int, Range(1, 10**15)] = 200_000_000
    """Size, in elements, of the buffer in which ZeRO reduces gradients across processes. Our
    default takes 0.4 GB in bf16."""
    persistent_elements: Annotated[int, Range(0, 10**15)] = 100_000
    """ZeRO 3 does not shard parameters smaller than this. The default is DeepSpeed's."""
    overlap: bool = False
    """Overlap gradient reduction with the backward pass, at the cost of a second bucket. With
    zero_stage 1 this applies only to a step's last backward pass. Losses are unchanged on CPUs; it
    is untested on GPUs. Off by default: with zero_stage 1 and 2, DeepSpeed 0.19.8 synchronizes the
    GPU before each bucket, so it gains little, and older versions lost gradients with it."""
    activation_checkpointing: Recomputed = "none"
    """Which segments of the network recompute their activations in the backward pass instead of
    storing them: none, half (every second segment) or all. `pvvae plan` shows what each costs and
    saves."""
    compile: bool = False
    """Compile each segment with torch.compile, once per input shape. Off by default: the first
    steps take minutes, and the gain on a GPU has not been measured. ZeRO 3 causes a graph break
    wherever it gathers weights. On a GPU, a VAE's LPIPS loss is compiled too."""
    memory_format: Literal["channels_first"] | None = None
    """Memory layout of 3D convolutions: channels_first copies their inputs and outputs to
    contiguous NCTHW order, in case a GPU has faster kernels for it; null keeps the network's own
    layout, which is mostly channels-last."""
    offload: Literal["none", "optimizer"] = "none"
    """Keep fp32 weights, optimizer state and EMA in CPU memory, and run the optimizer there. This
    saves GPU memory (`pvvae plan` says how much), but slows every step."""
    ema_decay: Decay | None = None
    """Decay of the exponential moving average (EMA) of the weights; null keeps none. Latte's public
    code uses 0.9999."""
    ema_warmup: bool = False
    """Limit the EMA's decay to n / (n + 9) at update n, so that it covers about the last tenth of
    the run."""
    ema_from_start: bool = field(default=False, metadata={"omit_default": True})
    """Begin the EMA as the initial weights, which it forgets only slowly, as Latte's public code
    does. Otherwise they are no part of it."""
    autotune: bool | None = None
    """Let cuDNN time its convolution kernels for each new shape and keep the fastest. null is true
    unless ``deterministic``. This key and the next two apply to the whole training step: where a
    stage has two engines, the stricter setting wins."""
    tf32: bool | None = None
    """Run float32 products and convolutions of training steps in TF32. null is true unless
    ``deterministic``. Validation never uses TF32."""
    deterministic: bool | None = None
    """Use only deterministic GPU kernels, so that a repeated or resumed run gives the same bits on
    the same hardware. Slower. null is false."""
    reduce_precision: Literal["fp32"] | None = None
    """fp32 sums gradients across processes in float32, which doubles their traffic under bf16. null
    sums them in ``precision``."""
    deepspeed: dict[str, Any] | None = field(
        default=None, hash=False, metadata={"omit_default": True}
    )
    """The settings of ``deepspeed_config=FILE`` that have no key here, and that DeepSpeed gets as
    they are."""

    def __post_init__(self) -> None:
        check_ranges(self)
        check_passed(self.deepspeed or {})
        if self.deterministic and self.autotune:
            raise ValueError(
                "autotune chooses kernels by timing them, which is not deterministic; set only "
                "one of autotune and deterministic"
            )
        if self.zero_stage == 0 and self.precision == "bf16":
            raise ValueError(
                "zero_stage 0 with bf16 would accumulate gradients in bf16, which DeepSpeed "
                "refuses to mix with fp32; use zero_stage 1, or precision: fp32"
            )
        if self.zero_stage == 0 and self.overlap:
            raise ValueError(
                "overlap needs zero_stage 1, 2 or 3; 0 sends gradients after the backward pass"
            )
        if self.zero_stage == 0 and self.offload == "optimizer":
            raise ValueError(
                "offload: optimizer needs zero_stage 1, 2 or 3; at 0 every process has a whole "
                "optimizer of its own"
            )

    def decay_at(self, update: int, *, clean: bool = False) -> float:
        """EMA decay at the optimizer's ``update``, counted from 1.

        With ``clean``, the initial weights get no share of the average, unless ``ema_from_start``.
        """
        assert self.ema_decay is not None
        decay = self.ema_decay
        if self.ema_warmup:
            return min(decay, update / (update + 9))
        if self.ema_from_start or not clean:
            return decay
        # The same weighting of the updates so far, scaled to sum to 1, as in Adam's correction.
        return 1 - (1 - decay) / (1 - decay**update)


def deepspeed_settings(
    config: EngineConfig,
    optimizer: OptimizerConfig,
    *,
    elements: int,
    accumulation: int,
    on_cpu: bool,
) -> dict[str, Any]:
    """Translate our settings into DeepSpeed's config, explicitly, since its defaults change.

    Args:
        config: sharding and precision.
        optimizer: the optimizer's settings. ``Engine`` sets the learning rate at every step, and
            replaces AdamW's update by that of any other optimizer.
        elements: number of trainable parameters, an upper bound for buckets.
        accumulation: backward passes in a step.
        on_cpu: turns off pinned memory, which only helps copies to a GPU.
    """
    bucket = min(config.bucket_elements, elements)
    bucket += bucket % 2  # ZeRO asserts an even size
    ours = {
        # A placeholder: the engine does not use it, and our micro-batches vary in size.
        "train_micro_batch_size_per_gpu": 1,
        "gradient_accumulation_steps": accumulation,
        "gradient_clipping": config.gradient_clipping,
        "steps_per_print": 10**9,
        "wall_clock_breakdown": False,
        # This timer synchronizes the GPU around every pass, which also waits for prefetched clips.
        "timers": {"throughput": {"enabled": False}},
        # Use torch's fused AdamW, also on GPUs. DeepSpeed's is compiled at first use, on all nodes
        # at once, with a compiler that many lack. It also keeps its step count on only one of the
        # parameters.
        "optimizer": {
            "type": "AdamW",
            "params": {
                "lr": optimizer.lr,
                "betas": list(optimizer.betas),
                "eps": optimizer.eps,
                "weight_decay": optimizer.weight_decay,
                "torch_adam": True,
                "fused": True,
            },
        },
        "bf16": {"enabled": config.precision == "bf16", "check_grad_overflow": True},
        "data_types": {"grad_accum_dtype": "fp32"},
        "communication_data_type": config.reduce_precision or config.precision,
        "zero_optimization": {
            "stage": config.zero_stage,
            "contiguous_gradients": True,
            "reduce_scatter": True,
            # DeepSpeed's default sends all reduced gradients to every process, although each keeps
            # only its shard. That doubles the traffic.
            "use_multi_rank_bucket_allreduce": False,
            "overlap_comm": config.overlap,
            "reduce_bucket_size": bucket,
            "allgather_bucket_size": bucket,
            "stage3_prefetch_bucket_size": bucket // 10,
            "stage3_param_persistence_threshold": config.persistent_elements,
            "elastic_checkpoint": False,
            "offload_optimizer": {
                "device": "cpu" if config.offload == "optimizer" else "none",
                "pin_memory": not on_cpu,
            },
        },
        "zero_force_ds_cpu_optimizer": False,  # allows offloading with torch's AdamW
    }
    return merge(ours, config.deepspeed or {})


# --- GPU kernels and precision


@dataclass(frozen=True, kw_only=True)
class KernelFlags:
    """torch's process-wide switches for cuDNN autotuning, TF32 and deterministic kernels."""

    autotune: bool = False
    tf32: bool = False
    deterministic: bool = False

    @classmethod
    def of(cls, *configs: EngineConfig) -> KernelFlags:
        """The flags of a training step. Its engines share them, so the stricter setting wins."""
        deterministic = any(config.deterministic for config in configs)
        tf32 = [config.tf32 for config in configs if config.tf32 is not None]
        return cls(
            autotune=not deterministic and all(config.autotune is not False for config in configs),
            tf32=all(tf32) if tf32 else not deterministic,
            deterministic=deterministic,
        )

    def for_metrics(self) -> KernelFlags:
        """A copy of the flags for computing metrics, with TF32 and cuDNN autotuning off."""
        return replace(self, autotune=False, tf32=False)

    @contextmanager
    def applied(self) -> Iterator[None]:
        """Set the flags, and restore the previous ones afterwards. Does nothing without a GPU."""
        with ExitStack() as stack:
            if torch.cuda.is_available():
                cudnn, matmul = torch.backends.cudnn, torch.backends.cuda.matmul
                stack.enter_context(overridden(cudnn, benchmark=self.autotune))
                stack.enter_context(overridden(cudnn, allow_tf32=self.tf32))
                stack.enter_context(overridden(matmul, allow_tf32=self.tf32))
                if self.deterministic:
                    stack.enter_context(_deterministic())
            yield


@contextmanager
def _deterministic() -> Iterator[None]:
    enabled = torch.are_deterministic_algorithms_enabled()
    warn_only = torch.is_deterministic_algorithms_warn_only_enabled()
    torch.use_deterministic_algorithms(True)
    try:
        # By default this mode fills every new buffer with NaN, ZeRO's padding included.
        with overridden(torch.utils.deterministic, fill_uninitialized_memory=False):
            yield
    finally:
        torch.use_deterministic_algorithms(enabled, warn_only=warn_only)


def check_precision(config: EngineConfig) -> None:
    """Reject bf16 on a GPU that only emulates it.

    GPUs before Ampere can store bf16, but cuDNN has no bf16 convolutions for them. torch's fallback
    is many times slower and needs more memory.

    Raises:
        ConfigError: with the settings for training in fp32.
    """
    if config.precision != "bf16" or not torch.cuda.is_available():
        return
    if not torch.cuda.is_bf16_supported(including_emulation=False):
        raise ConfigError(
            f"engine.precision: {torch.cuda.get_device_name()} does not compute in bf16; use "
            "engine.precision=fp32, and discriminator_engine.precision=fp32 too if there is a "
            "discriminator (configs/own/8gb_fp32.yaml does)"
        )
