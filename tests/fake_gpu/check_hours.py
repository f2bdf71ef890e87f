"""GPU-hours of the paper's pipelines, saving by saving, with the kernels that Inductor emits.

Nothing is timed: ``python -m tests.fake_gpu flash4 -s tests/fake_gpu/check_hours.py`` prints the
plan's estimates. For compiling, each distinct block of one micro-batch is scheduled by Inductor,
and its kernels replace its operators in the plan's floors. That ratio is applied to all
micro-batches of the stage.
"""

import copy
import functools
from collections import Counter
from dataclasses import replace

import torch
from torch._inductor import compile_fx, config, scheduler
from torch.utils._pytree import tree_leaves, tree_map_only

from launchers.recipe import Stage, apply_recipe, read_variables
from launchers.recipe.optimizer import with_cheaper_pixels
from launchers.recipe.sizes import MOST_GPUS
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.plan import FRACTION
from pvvae.plan.counting import flops_in, operators_of
from pvvae.plan.floors import OF_PEAK, Limits, Operator, kernel_seconds
from pvvae.plan.plan import Machines, configured_memory, make_plan
from pvvae.plan.stage import stage_of
from pvvae.training.monitoring.gpus import DEVICES, usable_memory
from tests.fake_gpu.device import FAKE, move, on_device
from tests.fake_gpu.inductor import compiler

H800 = DEVICES["h800"]
LIMITS = Limits.of(H800)
KINDS = ("image_pretrain", "predictive", "decoder_finetune", "latte")
OTHERS = 5
"""GPU-hours of latents, samples and evaluations, which no saving changes. Ours, rounded up."""
KERNELS = {}
"""By a block's signature, its operators before and after compiling."""


class Scheduled(Exception):  # noqa: N818
    """Inductor has decided on its kernels, so none needs to be built."""


def inductors_bytes(function, arguments, options, monkeypatch):
    """Bytes of the kernels that Inductor generates, for the forward and the backward pass."""
    moved = Counter()

    def count(self):
        for node in self.nodes:
            name = str(getattr(node.node, "op_overload", "")) if node.is_extern() else ""
            size = node.get_read_write_buffers_sizes()
            if size and not any(word in name for word in PRODUCTS):
                moved[Operator(0, int(size), is_half=True)] += 1
        raise Scheduled

    def build(graph, inputs, **settings):
        try:
            compile_fx.compile_fx_inner(graph, inputs, **settings)
        except Exception as error:
            if "Scheduled" not in repr(error):
                raise
        run = lambda given: graph(*given)  # noqa: E731
        run._boxed_call = True
        return run

    backend = functools.partial(compile_fx.compile_fx, inner_compile=build)
    with (
        compiler(),
        monkeypatch.context() as patch,
        config.patch(comprehensive_padding=False),
        FAKE,
    ):
        patch.setattr(scheduler.Scheduler, "codegen", count)
        out = torch.compile(function, backend=backend, dynamic=False, fullgraph=True)(
            *arguments, **options
        )
        backward(out)
    return moved


PRODUCTS = ("mm", "convolution", "attention")
"""Library kernels with FLOPs. They are taken over from the uncompiled block."""


def backward(out):
    learning = [x for x in tree_leaves(out) if isinstance(x, torch.Tensor) and x.requires_grad]
    if learning:
        torch.autograd.backward(learning, [torch.empty_like(x) for x in learning])


def signature(block, given):
    def described(x):
        return (
            (tuple(x.shape), x.dtype, x.requires_grad) if isinstance(x, torch.Tensor) else type(x)
        )

    return type(block), *map(described, [*block.parameters(), *tree_leaves(given)])


def before_and_after(block, method, given, monkeypatch):
    def phases():
        arguments, options = tree_map_only(
            torch.Tensor, lambda x: x.detach().requires_grad_(x.requires_grad), given
        )
        backward(getattr(block, method)(*arguments, **options))
        yield "all"

    block.zero_grad()
    before = operators_of(phases)["all"]
    arguments, options = tree_map_only(torch.Tensor, on_device, given)
    function = getattr(move(copy.deepcopy(block)), method)
    products = Counter({one: times for one, times in before.items() if one.flops})
    return before, products + inductors_bytes(function, arguments, options, monkeypatch)


def compiled_shares(stage, monkeypatch):
    """What is left of a micro-batch's kernel time and of its launches, after compiling."""
    rehearsal, bucket, calls = stage.rehearsals["none"](), stage.buckets[0], []
    drops = sorted(rehearsal.drops(bucket))
    hooks = [
        segment.register_forward_pre_hook(
            lambda block, *given: calls.append((block, "forward", given)), with_kwargs=True
        )
        for segment in rehearsal.networks[0].segments
    ]
    if lpips := getattr(getattr(rehearsal, "objective", None), "perceptual", None):

        def recorded(*given):
            calls.append((lpips, "distance", (given, {})))
            return lpips.distance(*given)

        lpips.compiled = recorded
    phases = operators_of(lambda: rehearsal.phases(bucket, dropped=drops[len(drops) // 2]))
    for hook in hooks:
        hook.remove()
    if lpips:
        lpips.compiled = None
    whole = sum(phases.values(), Counter())
    seconds, launches = kernel_seconds(whole, LIMITS), whole.total()
    saved = fewer = 0
    for block, method, given in calls:
        if (key := signature(block, given)) not in KERNELS:
            KERNELS[key] = before_and_after(block, method, given, monkeypatch)
        before, after = KERNELS[key]
        assert flops_in(before) == flops_in(after)
        saved += kernel_seconds(before, LIMITS) - kernel_seconds(after, LIMITS)
        fewer += before.total() - after.total()
    return 1 - saved / seconds, 1 - fewer / launches


def planned(one, gpus):
    stage = stage_of(one.load(), freeze_encoder=one.kind == "decoder_finetune", processes=gpus)
    machines = Machines(nodes=max(gpus // 8, 1), gpus=min(gpus, 8), device=H800, fraction=OF_PEAK)
    return stage, make_plan(replace(stage, rehearsals={}), machines)


def savings(network, kind, monkeypatch):
    """A stage's plan after each saving."""
    paper = Stage(SHIPPED_CONFIGS / network / f"{kind}.yaml")
    recipe = apply_recipe(
        [Stage(SHIPPED_CONFIGS / network / "predictive.yaml"), paper],
        read_variables({"recipe": "fast"}),
    )
    fast, gpus = recipe.stages[1], recipe.slurm[MOST_GPUS].get(kind, 16)
    plans = {"the paper's recipe": planned(paper, 16)[1]}
    stage, plan = planned(with_cheaper_pixels(paper), 16)
    plans["LPIPS in bf16 on four frames, swscale"] = plan
    if gpus < 16:
        stage, plan = planned(fast, gpus)
    plans["fewer GPUs with larger slots"] = plan
    if plan.level != "none":
        stage, plan = planned(fast.with_sets({"engine.activation_checkpointing": "none"}), gpus)
    assert configured_memory(stage, processes=gpus)[0] <= usable_memory(H800)
    plans["no recomputation"] = plan
    kernels, launches = compiled_shares(stage, monkeypatch)
    print(f"{network}/{kind}: compiled, {kernels:.2f} of the time, {launches:.2f} of launches")
    floors = {
        "kernel_floor": kernels * plan.step.kernel_floor,
        "launch_floor": launches * plan.step.launch_floor,
    }
    plans["compiling"] = plan = replace(plan, step=replace(plan.step, **floors))
    print({name: round(1000 * seconds) for name, seconds in plan.parts.items()}, flush=True)
    return plans


def at(plan, fraction):
    return replace(plan, machines=replace(plan.machines, fraction=fraction))


def test_each_saving_lowers_the_gpu_hours_of_both_pipelines(monkeypatch):
    latte = savings("cnn", "latte", monkeypatch)
    for network in ("vit", "cnn"):
        stages = [*(savings(network, kind, monkeypatch) for kind in KINDS[:-1]), latte]
        print(f"\n{network}: GPU-hours of each stage, of all, at {FRACTION:.0%} of the peak; hours")
        totals = []
        for name in latte:
            plans = [stage[name] for stage in stages]
            totals.append(OTHERS + sum(plan.gpu_hours for plan in plans))
            slow = OTHERS + sum(at(plan, FRACTION).gpu_hours for plan in plans)
            hours = plans[0].hours + plans[1].hours + max(plans[2].hours, plans[3].hours)
            cells = [*(plan.gpu_hours for plan in plans), totals[-1], slow, hours]
            print(f"{name:40}", *(f"{cell:6.1f}" for cell in cells), flush=True)
        assert totals == sorted(totals, reverse=True) and totals[-1] < 0.75 * totals[0]
