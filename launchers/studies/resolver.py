"""Resolving the configs of a study's stages under the overrides of each cell."""

import difflib
import functools
import hashlib
import io
import json
import re
import shlex
from collections.abc import Callable, Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path
from typing import Any

from arch.plugins import plugin_file
from launchers import cli
from launchers.shipped_configs import config_named
from launchers.studies.code import StudyCode
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError, quoted
from pvvae.launch import exported
from pvvae.run.copies import read_copy
from pvvae.run.declarations import NETWORK_INPUTS, declared_inputs, interface_of
from pvvae.run.fingerprints import plugin_fingerprint
from pvvae.run.folder import is_run
from pvvae.run.interface import NETWORKS
from pvvae.run.scored import SCORE_ON
from pvvae.stored import begun
from pvvae.stored.hashes import as_in_budgets, without_added_defaults
from pvvae.stored.runs import former_settings
from pvvae.stored.steps import former_defaults
from pvvae.study.outcomes import Arm, arm_name
from pvvae.study.runs.kept_rows import CODE, arch_variables
from pvvae.study.spec.entries import (
    BASELINE,
    CONFIG,
    FLOPS,
    RATE_OF,
    Sets,
    StageEntry,
    budget_of,
    references,
)
from pvvae.study.spec.expansion import ASSUMED
from pvvae.study.spec.study import Study
from pvvae.study.spec.variations import (
    at_length,
    near_width,
    validation_interval,
    width_of,
)

# --- Configs and commands

SUBSET_COMMAND, BY_FRACTION = "pvvae data subset ", "--fraction {fraction}"
COUNT = "count"
"""A row may set this key in place of ``fraction``, in a stage that takes a subset."""


def config_path(entry: StageEntry, sets: Sets) -> Path:
    """The path of a stage's YAML file, or of the file that a factor puts in its place."""
    return config_named(str(sets.get(CONFIG, entry.config)))


def command_words(entry: StageEntry, sets: Sets, *, run: str, seed: int | None) -> tuple[str, ...]:
    """The arguments of a stage's command, with its ``{placeholders}`` filled in.

    Raises:
        ConfigError: for a placeholder that ``set`` does not fill, or quotes that do not close.
    """
    assert entry.command is not None
    values, command = {**sets, "run": run, "seed": seed}, entry.command
    if COUNT in sets and command.startswith(SUBSET_COMMAND):
        command = command.replace(BY_FRACTION, f"--count {{{COUNT}}}")
    try:
        _, *words = shlex.split(command)
        return tuple(word.format_map(values) for word in words)
    except KeyError as error:
        raise ConfigError(
            f"command: {{{error.args[0]}}} is not a key of its set; there are: {', '.join(values)}"
        ) from None
    except ValueError as error:
        raise ConfigError(f"command: {str(error).lower()}") from None
    except (AttributeError, TypeError, IndexError) as error:
        raise ConfigError(
            f"command: braces hold a key of its set and nothing more, as in {{run}}: {error}"
        ) from None


def as_in_study(data: Mapping[str, Any], path: Path) -> dict[str, Any]:
    """Resolve a config from ``path`` into the form that a study hashes to identify a run.

    Raises:
        ConfigError: if its stage refuses it.
    """
    from stages import program

    config = program.decode(data, path)[1]
    plain = without_added_defaults(program.resolved(config), config)
    return {key: value for key, value in plain.items() if key != "run"}


def _read(plain: Mapping[str, Any]) -> dict[str, str]:
    """The trained networks that a config names, by their keys."""
    inputs = declared_inputs(plain).items()
    return {key: one.name for key, one in inputs if one.holds in NETWORK_INPUTS}


class Resolver:
    """Resolves the stages' configs under a cell's overrides, reading each YAML file once."""

    def __init__(self, study: Study) -> None:
        self._study, self._has_block_defaults = study, begun.HAS_BLOCK_DEFAULTS.get()
        self._files: dict[Path, Mapping[str, Any]] = {}
        self._plugins: dict[tuple[str, str], list[str]] = {}
        self._digests: dict[str, str] = {}
        self._modules: dict[tuple[str, str], list[str]] = {}
        self.versions = StudyCode(Path(study.folder))

    def resolve(self, stage: str, sets: Sets) -> Mapping[str, Any]:
        """The whole config as plain data."""
        entry = self._study.stages[stage]
        if entry.command is not None:
            self._check_command(entry, command_words(entry, sets, run="run", seed=0))
            return {"command": entry.command, "set": sets}
        from stages import program

        data = self._data(entry, sets)
        plain = as_in_study(data, config_path(entry, sets))
        if "latents" in data and "denoiser" in data and program.LIKE not in data["denoiser"]:
            keys = ("latent_channels", "groups", "num_classes")
            left = {key for key in keys if data["denoiser"].get(key) is None}
            plain |= {ASSUMED: sorted(left)} if left else {}
        if self._study.plugins and self._only_reads_runs(plain):
            # Those runs name their own plugins. With all of them, this one would count as
            # outdated by an edit of another row's network.
            plain["plugins"] = self._used_plugins(stage, sets)
        return plain

    def code(self, stage: str, sets: Sets) -> list[str]:
        """The digests of the plugins that a stage's config chooses something from."""
        if self._study.stages[stage].command is not None:
            return []
        used = self._used_plugins(stage, sets)
        for name in set(used) - self._digests.keys():
            self.versions.note(plugin_file(name))
            self._digests[name] = found.digest if (found := plugin_fingerprint(name)) else ""
        return sorted(self._digests[name] for name in used)

    def modules(self, stage: str, sets: Sets) -> list[str]:
        """The names and versions of the other source files that enter the hash of a stage's run."""
        from pvvae.run.run import used_modules
        from stages import program

        entry, key = self._study.stages[stage], (stage, repr(sets))
        if entry.command is not None:
            return []
        used = self._used_plugins(stage, sets)
        if key not in self._modules and (used or CODE in sets or self.versions.may_differ):
            config = program.decode(self._data(entry, sets), config_path(entry, sets))[1]
            with exported(arch_variables(sets)):
                files = used_modules(config, set(config.plugins) - set(used))
                self._modules[key] = self.versions.changes_among(files)
        return self._modules.get(key, [])

    def _used_plugins(self, stage: str, sets: Sets) -> list[str]:
        from pvvae.run.run import unused_plugins
        from stages import program

        if (key := (stage, repr(sets))) not in self._plugins:
            entry = self._study.stages[stage]
            used = (data := self._data(entry, sets))["plugins"]
            if used:
                config = program.decode(data, config_path(entry, sets))[1]
                # The networks that it reads are left out, since their runs have their own hashes.
                kept = ("stage", "sampler", "plugins")
                kind = {k: v for k, v in program.resolved(config).items() if k in kept}
                unused = unused_plugins(config, kind)
                used = [name for name in config.plugins if name not in unused]
            self._plugins[key] = used
        return self._plugins[key]

    def _only_reads_runs(self, plain: Mapping[str, Any]) -> bool:
        """Whether a stage trains nothing, and takes its networks from the study's own runs."""
        sources = [next(references(name), "") for name in _read(plain).values()]
        stages = self._study.stages
        is_own = all(name in stages and stages[name].config for name in sources)
        return bool(sources) and is_own and not interface_of(plain).trains

    def whole(self, stage: str, sets: Sets) -> Mapping[str, Any]:
        """A stage's resolved config, including the keys that its address leaves out."""
        from stages import program

        entry = self._study.stages[stage]
        return program.resolved(
            program.decode(self._data(entry, sets), config_path(entry, sets))[1]
        )

    def former_blocks(self, entry: StageEntry, sets: Sets) -> Sets:
        """The further overrides of a stage in a study that has ``block_defaults=false``."""
        from stages import program

        if self._has_block_defaults:
            return {}
        data = self._stated(entry, sets)
        return begun.former_blocks(data, program.decode(data, config_path(entry, sets))[1])

    def _data(self, entry: StageEntry, sets: Sets) -> dict[str, Any]:
        return self._stated(entry, sets | self.former_blocks(entry, sets))

    def _stated(self, entry: StageEntry, sets: Sets) -> dict[str, Any]:
        path = config_path(entry, sets)
        if path not in self._files:
            self._files[path] = codec.read_yaml(path)
        data = codec.merge({"run": "run"}, self._files[path])
        if self._study.former_defaults:
            data = former_defaults(data.get("stage")) | data
        elif path.name == "config.yaml" and is_run(path.parent):  # that of a pipeline's run
            data = former_settings(path.parent) | data
        data |= {SCORE_ON: self._study.score_on} if self._study.score_on else {}
        data = codec.apply_values(data, {k: v for k, v in sets.items() if k not in (CONFIG, CODE)})
        data["plugins"] = list(dict.fromkeys([*(data.get("plugins") or ()), *self._study.plugins]))
        if CODE in sets and (copy := read_copy(Path(sets[CODE]))):
            data["plugins"] = [str(copy.source_of(plugin_file(n)) or n) for n in data["plugins"]]
        return data

    def _check_command(self, entry: StageEntry, words: Sequence[str]) -> None:
        try:
            with redirect_stdout(io.StringIO()):
                cli.parse(words)
        except SystemExit:  # argparse's way out after help
            raise ConfigError(
                f"command: {entry.command!r} asks for help and runs nothing"
            ) from None


# --- Relative values and FLOP budgets

RELATIVE = re.compile(r"\{(?:(?P<times>\d*\.?\d+) *\* *|(?=\w+\.))(?P<key>[A-Za-z_][\w.]*)\}")
"""A value such as ``{0.5 * backbone.width}``, ``{0.2 * vae.steps}`` or ``{samples.num}``."""
WIDTH = "backbone.width"
"""A relative value may use this key for a CNN too, where it scales all levels."""
HEADS = "backbone.heads"
"""A CNN has no heads, so a relative value for this key is ignored beside a relative width."""
ADAMW = "adamw"
BUDGETS = "budgets.json"
"""In a study's folder: the FLOPs that its budgets were counted with. Counting takes seconds, and a
later release may count otherwise, which would change the steps of a study that has begun."""
UNCOUNTED = ("run", "seed", "init", "optimizer", "plugins", "loop", SCORE_ON, "psnr_frames", "tile")
"""Keys that the networks' FLOPs do not depend on."""
OPTIMIZER = "+optimizer:"
"""In the name of a stored count, the mark of the optimizers' FLOPs."""
SECONDS = "seconds:"
"""In the name of a stored count, the mark of a step's measured time."""


def is_relative(value: Any) -> bool:
    """Whether a value refers to a config key, as in ``{0.5 * backbone.width}``."""
    return isinstance(value, str) and RELATIVE.fullmatch(value) is not None


class CellSets:
    """Computes each cell's overrides for a stage, resolving relative values and FLOP budgets."""

    def __init__(
        self, study: Study, resolver: Resolver, stated: Callable[[Arm, str], Sets]
    ) -> None:
        """``stated`` returns the overrides as the study's file and its variables give them."""
        self._study, self._resolver, self._stated = study, resolver, stated
        self._known: dict[tuple[str, ...], Sets] = {}
        self._open: set[tuple[str, ...]] = set()
        self._micro_batches: dict[str, list[Any]] = {}
        path = Path(study.folder, BUDGETS)
        stored = read_object(path) if path.is_file() else {}
        self.counts: dict[str, float] = formats.check(stored, path)
        """The FLOP counts to store in the file :data:`BUDGETS`."""
        counted = [name for name in self.counts if not name.startswith(SECONDS)]
        begun_without = bool(counted) and not any(OPTIMIZER in name for name in counted)
        self.count_optimizer = study.count_optimizer and not begun_without
        """Whether budgets include optimizer FLOPs; never if the study began without them."""

    def __call__(self, arm: Arm, stage: str) -> Sets:
        """The overrides of one cell in one stage.

        Raises:
            ConfigError: for a relative value or a budget that cannot be worked out.
        """
        key = (stage, *arm.values())
        if key in self._open:
            raise ConfigError("relative values refer to one another in a circle")
        if key not in self._known:
            self._open.add(key)
            try:
                self._known[key] = self._within_budget(arm, stage)
            except ConfigError as error:
                if len(self._open) > 1:  # the cell that asked names the place
                    raise
                raise ConfigError(f"row {arm_name(arm)!r}, stage {stage!r}: {error}") from None
            finally:
                self._open.discard(key)
        return self._known[key]

    def _unbudgeted(self, arm: Arm, stage: str) -> tuple[Sets, Any]:
        """The overrides with their relative values filled in, and the budget."""
        stated, entry = self._stated(arm, stage), self._study.stages[stage]
        if entry.command is not None:
            sets, budget = stated, None
        else:
            sets = {key: value for key, value in stated.items() if key not in (FLOPS, RATE_OF)}
            budget = budget_of(stated.get(FLOPS, entry.flops))
        fixed = {key: value for key, value in sets.items() if not is_relative(value)}
        relative = {key: value for key, value in sets.items() if key not in fixed}
        # A factor's multiples start from what the stage or its size has set for the same keys.
        fixed |= {k: v for k, v in entry.set.items() if k in relative and not is_relative(v)}
        # Without a width of its own the stage has its file's, which a size's heads may not divide.
        known = {key: value for key, value in fixed.items() if key != HEADS or WIDTH in fixed}
        cnn = _cnn_of(self._resolver.whole(stage, known)) if WIDTH in relative else {}
        if cnn and HEADS in relative:
            del relative[HEADS], sets[HEADS]
        sets = sets | {k: self._value(k, v, arm, stage, fixed) for k, v in relative.items()}
        if cnn:
            sets |= {f"backbone.{k}": v for k, v in near_width(cnn, sets.pop(WIDTH)).items()}
        return sets, budget

    def _value(self, key: str, text: str, arm: Arm, stage: str, fixed: Sets) -> Any:
        found = RELATIVE.fullmatch(text)
        assert found is not None
        first, *path = found["key"].split(".")
        other = first if path and first in self._study.stages else stage
        path = path if path and first in self._study.stages else [first, *path]
        value: Any = fixed if other == stage else self(arm, other)
        if self._study.stages[other].config is not None:
            value = self._resolver.whole(other, value)
            if ".".join(path) == WIDTH and (cnn := _cnn_of(value)):
                value = {"backbone": {"width": width_of(cnn)}}
        for part in path:
            if not isinstance(value, Mapping) or part not in value:
                there = list(value) if isinstance(value, Mapping) else []
                near = difflib.get_close_matches(part, there, n=1)
                hint = f"; did you mean {near[0]!r}?" if near else ""
                raise ConfigError(f"{key}: {text}: stage {other!r} has no key {part!r}{hint}")
            value = value[part]
        if found["times"] is None:
            return value
        if isinstance(value, bool) or not isinstance(value, int | float):
            raise ConfigError(f"{key}: {text}: can only multiply a number, got {quoted(value)}")
        product = float(found["times"]) * value
        return round(product) if isinstance(value, int) else product

    def _within_budget(self, arm: Arm, stage: str) -> Sets:
        sets, budget = self._unbudgeted(arm, stage)
        if budget is None:
            return sets
        plain = self._resolver.whole(stage, sets)
        if interface_of(plain).output not in NETWORKS:
            raise ConfigError(f"{FLOPS}: is for stages that train, and {plain['stage']} does not")
        if budget != BASELINE:
            steps = self._steps_within(budget, arm, stage, sets)
        elif arm == self._study.arm({}):
            return sets
        else:
            sets, steps = self._like_baseline(arm, stage, sets)
        if steps == plain["steps"]:
            return sets
        changes = at_length(plain, steps) | validation_interval(plain, steps)
        return {key: value for key, value in sets.items() if key not in changes} | changes

    def _like_baseline(self, arm: Arm, stage: str, sets: Sets) -> tuple[Sets, int]:
        """The overrides and the steps with which a row costs as much as the baseline."""
        budget = self.flops(self._study.arm({}), stage)
        return sets, self._steps_within(budget, arm, stage, sets)

    def _steps_within(self, budget: float, arm: Arm, stage: str, sets: Sets) -> int:
        planned = self._resolver.whole(stage, sets)["steps"]
        steps: int = round(planned * budget / (own := self._flops(arm, stage, sets)))
        if steps < 1:
            one = own / planned
            raise ConfigError(f"{FLOPS}: {budget:.3g} is less than a step, which takes {one:.3g}")
        return steps

    def flops(self, arm: Arm, stage: str) -> float:
        """The FLOPs of all steps of a row's stage, as budgets count them."""
        return self._flops(arm, stage, self(arm, stage))

    def _flops(self, arm: Arm, stage: str, sets: Sets) -> float:
        """FLOPs of all steps of a stage with these overrides."""
        from launchers.planned_items import coming_latents
        from pvvae.plan.compute import micro_batch_flops, optimizer_flops, step_flops
        from pvvae.plan.cost import cached, unscheduled
        from pvvae.plan.stage import stage_of
        from stages import program

        plain = self._resolver.whole(stage, sets)
        earlier = self._encoders(arm, plain.get("latents"))
        content: list[Any] = [_counted(one) for one in (plain, *earlier.values())]
        content += self._resolver.modules(stage, sets)
        name, code = _name_of(content), self._resolver.code(stage, sets)
        if code and (name not in self.counts or self._study.hash_plugins):
            name = _name_of([*content, code])  # an edit of a plugin may change its FLOPs
        names = [name]
        if self.count_optimizer:
            names.append(name + OPTIMIZER + ",".join(optimizer_names(plain)))

        @functools.cache
        def work() -> tuple[Any, int]:
            path = Path(stage)
            config, grid = program.decode(plain, path)[1], None
            if "denoiser" in plain:
                made = {at: program.decode(one, path)[1] for at, one in earlier.items()}
                config, grid = coming_latents(config, path, made)
            frozen, sp_size = interface_of(plain).output == "decoder", config.sequence_parallel
            return stage_of(config, freeze_encoder=frozen, processes=sp_size, grid=grid), sp_size

        def of_networks() -> float:
            planned, sp_size = work()
            seen = self._micro_batches if is_whole else {}
            # A budget counts a network at the baseline's steps, and then at its own.
            if (key := _name_of([unscheduled(content[0]), *content[1:], code])) not in seen:
                seen[key] = [micro_batch_flops(planned, bucket) for bucket in planned.buckets]
            each = step_flops(planned, seen[key], processes=sp_size).all_processes
            return float(planned.steps * each)

        def of_optimizer() -> float:
            return optimizer_flops(work()[0])

        # A stored name leaves out what a denoiser's given latents and the optimizer's keys decide.
        is_whole = "denoiser" not in plain or bool(earlier)
        for one, count in zip(names, (of_networks, of_optimizer), strict=False):
            if one not in self.counts:
                key = _name_of([one, code, plain["optimizer"] | {"lr": None}])
                self.counts[one] = cached(key, count) if is_whole else count()
        return sum(self.counts[one] for one in names)

    def _encoders(self, arm: Arm, value: Any) -> dict[Path, Mapping[str, Any]]:
        """The configs that decide the shape of a denoiser's latents, by their references."""
        found = {}
        for stage in references(value):
            if self._study.stages[stage].config is not None:
                plain = self._resolver.whole(stage, self(arm, stage))
                found[Path(f"${stage}").absolute()] = plain
                found |= self._encoders(arm, plain.get("vae"))
        return found


def _name_of(content: object) -> str:
    return hashlib.sha256(json.dumps(content, sort_keys=True).encode()).hexdigest()[:16]


def optimizer_names(plain: Mapping[str, Any]) -> list[str]:
    """The names of the optimizers in a stage's resolved config."""
    sections = (plain.get(key) for key in ("optimizer", "discriminator_optimizer"))
    return [section.get("name", ADAMW) for section in sections if section]


def _cnn_of(plain: Mapping[str, Any]) -> Mapping[str, Any]:
    backbone = plain.get("backbone") or {}
    return backbone if backbone.get("name") == "cnn" else {}


def _counted(plain: Mapping[str, Any]) -> dict[str, Any]:
    """A config without the keys that do not affect its FLOPs."""
    rest = {key: value for key, value in plain.items() if key not in UNCOUNTED}
    data = {**plain.get("data", {}), "train": None, "held_out": None}
    return as_in_budgets(rest | {"data": data})
