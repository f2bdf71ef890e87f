"""The top-level keys of a study's file, and how it is read and checked. For example:

    stages:
      images: {config: configs/cnn/image_pretrain.yaml}
      vae: {config: configs/cnn/predictive.yaml, set: {init: $images}}
      ...
    factors:
      dropping:
        none: {vae: {objective.max_drop_ratio: 0.0}}
        all: {}
    measures:
      psnr: {stage: rebuilt, value: psnr}
      gfvd: {stage: generated, value: fvd}

``$images`` is the run folder of stage ``images``, and makes ``vae`` wait for it. A stage may be a
pvvae ``command``, with the placeholder ``{run}`` for its folder and one for each key of its
``set``. A study that ``extends`` another removes an inherited key with null, as in ``costs: null``.
"""

import itertools
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Any

from arch.ranges import Count, Number, Positive, Range, Seed
from pvvae import config as codec
from pvvae.config.layers import overlap
from pvvae.errors import ConfigError, prefixed
from pvvae.run.scored import ScoreOn
from pvvae.study.outcomes import Arm, arm_name
from pvvae.study.spec.entries import (
    FLOPS,
    RATE_OF,
    Answer,
    ClaimEntry,
    LawEntry,
    Measure,
    MeasureEntry,
    Sets,
    StageEntry,
    ValueReference,
    budget_of,
    known,
    references,
)
from pvvae.study.spec.sections import Conditions, merge_study


@dataclass(frozen=True, kw_only=True)
class DeclaredStudy:
    """The keys of a study's file, not yet checked against each other as :class:`Study` does."""

    title: str
    """Title of the page."""
    folder: str
    """Output folder for the study's results, its report page and all its runs."""
    stages: dict[str, StageEntry]
    factors: dict[str, dict[str, dict[str, Sets]]] = field(default_factory=dict)
    """The variables of the experiment, as config overrides nested by factor, value and stage; each
    combination of values is one row."""
    measures: dict[str, MeasureEntry] = field(default_factory=dict)
    laws: dict[str, LawEntry] = field(default_factory=dict)
    """Joint scaling laws by name, in place of ``factors`` and ``measures``; null removes one."""
    hours: tuple[Positive, ...] = ()
    """Compute budgets, in GPU-hours, for which the scaling laws give recommendations; by default,
    multiples of the cost of their most expensive run."""
    withheld: bool = False
    """Whether to train the larger held-out runs that test the scaling laws' forecasts; each
    forecast must have been written first."""
    variables: dict[str, Any] = field(default_factory=dict)
    """Defaults of ``videos``, ``size`` and ``backbone``, which then work as in the paper's
    pipelines, and of variables of the study's own. A stage's key may have the value ``{NAME}`` of
    one of those, or ``{train}`` or ``{held_out}`` for the prepared videos."""
    with_variables: dict[str, Any] = field(default_factory=dict)
    """Overrides of this study file that apply whenever the command line sets a variable or a
    stage's key; a null entry removes a stage, a factor's value, a measure or a Slurm option. It
    lets a study on the paper's data run on other videos, or at another size."""
    with_size: dict[str, dict[str, Any] | str | None] = field(default_factory=dict)
    """Overrides of this study file for each value of ``size=``, applied after ``with_variables``
    and in the same way. The name of another study's file puts that one in this file's place."""
    with_footage: dict[str, str | None] = field(default_factory=dict)
    """For each value of ``size=``, the study's file that takes this one's place, with its own
    folder, unless ``camera_motion`` is above 0. ``with_size`` then applies instead."""
    with_balls: dict[str, Any] | str = field(default_factory=dict)
    """Overrides of this study file for ``videos=toy:balls``, which take the place of those in
    ``with_size``."""
    optional: dict[str, dict[str, Any]] = field(default_factory=dict)
    """Named overrides of this study file, such as a further row, that ``include`` turns on."""
    include: str | tuple[str, ...] = ()
    """The name, or a list of the names, of the parts of ``optional`` to apply."""
    added: dict[str, Any] = field(default_factory=dict)
    """Overrides of this study file that apply last, unless the study has begun without them. A
    file can so gain a measurement without making finished runs stale."""
    sizes: dict[str, dict[str, Sets]] = field(default_factory=dict)
    """Overrides of the stages' configs for each value of ``size=``, nested by size and stage. Those
    under a name such as ``cnn_tiny`` apply in addition, where ``backbone=`` or a factor chooses
    that network, those under ``tiny_muon`` where ``optimizer=`` chooses that optimizer, and those
    under ``mini_balls`` with ``videos=toy:balls``."""
    count_optimizer: bool = False
    """Whether budgets (``flops``) and reported FLOPs include the optimizer's matrix products. With
    small batches, Muon's can exceed the network's own. A study whose budgets were first counted
    without them keeps that count."""
    seeds: tuple[Seed, ...] = (0, 1, 2)
    """Random seeds; each row runs once per seed."""
    baseline: dict[str, str] = field(default_factory=dict)
    """The baseline value of each factor, against which its other values are compared; by default
    the first."""
    cells: tuple[dict[str, str], ...] = ()
    """The rows to run, each given as a value per factor; an empty list runs
    every combination. A factor that a row omits takes its baseline value."""
    references: dict[str, str] = field(default_factory=dict)
    """Trained VAEs by their names on the page, which are scored once on the clips of the baseline's
    reconstructions, and are shown below the rows."""
    costs: dict[str, ValueReference] = field(default_factory=dict)
    """Cost columns to report for each row in addition to its run time, such as parameters or
    memory."""
    data: str | None = None
    """Name of the stage whose numbers of samples, epochs and steps are reported for each
    row."""
    claims: tuple[ClaimEntry, ...] = ()
    answer: Answer = Answer(kind="table")
    paper: dict[str, dict[str, Annotated[float, Range(-1e12, 1e12)]]] = field(default_factory=dict)
    """Published results to show for comparison, nested by factor value and measure."""
    note: str = ""
    """A text for the page, below the title."""
    inconclusive: str = ""
    """A known reason why the design cannot answer its question. It is printed before the runs, and
    opens the page in place of all conclusions."""
    shares: tuple[str, ...] = ()
    """Folders of other studies whose finished runs are reused where this study needs an identical
    run."""
    pipelines: tuple[str, ...] = ()
    """Folders of pipelines whose finished runs are reused where this study needs an identical
    run."""
    retries: Number = 1
    """How often a run that failed is tried again. Ours: once tells bad luck from a mistake."""
    at_once: Count = 1
    """Runs at the same time on this machine."""
    tune: bool = False
    """Whether training runs start with the fastest measured speed options. These are measured once
    for each stage, network and kind of GPU, and those that the study sets are kept."""
    slurm: dict[str, Any] = field(default_factory=dict)
    """Options for sbatch, plus ``at_once``, the maximum number of array tasks that run at the same
    time."""
    plugins: tuple[str, ...] = ()
    """Python files that register networks or parts of the objective, for all stages."""
    hash_plugins: bool = True
    """Whether a run's hash covers the code of its plugins from the start. Otherwise, it does so
    once that code has been edited."""
    quick_sweeps: bool = False
    """Whether sweeps are short, and take their best rate even at the edge of their grid, as suits a
    rehearsal."""
    score_on: ScoreOn | None = None
    """The value of every stage's ``score_on``; ``validation`` makes a pilot that never sees the
    test videos."""
    former_defaults: bool | None = None
    """Whether stages default to ``score_on=all``, ``psnr_frames=all`` and ``tile=null``; null is
    true if the study began so."""
    exact_scores: bool = True
    """Whether the path error takes the place of a shipped study's gFVD on ``videos=toy:balls``."""

    def arm(self, chosen: str | Mapping[str, str]) -> dict[str, str]:
        """Complete ``chosen`` with the baseline value of every factor that it omits.

        Raises:
            ConfigError: for a factor or a value that is not there.
        """
        if isinstance(chosen, str):
            if len(self.factors) != 1:
                raise ConfigError(
                    f"{chosen!r}: ambiguous with several factors; write {{FACTOR: {chosen}}}"
                )
            chosen = {next(iter(self.factors)): chosen}
        for factor, label in chosen.items():
            known(factor, self.factors, "factor")
            known(label, self.factors[factor], f"value of factor {factor!r}")
        first = {factor: next(iter(values)) for factor, values in self.factors.items()}
        return {name: {**first, **self.baseline, **chosen}[name] for name in self.factors}

    @property
    def arms(self) -> tuple[Arm, ...]:
        """All cells, in order."""
        if self.cells:
            return tuple(self.arm(cell) for cell in self.cells)
        products = itertools.product(*self.factors.values())
        return tuple(dict(zip(self.factors, labels, strict=True)) for labels in products)

    @property
    def columns(self) -> tuple[Measure, ...]:
        """All measures, in order."""
        return tuple(entry.measure(name) for name, entry in self.measures.items())

    @property
    def scores(self) -> tuple[Measure, ...]:
        """The measures, without those that only give another one's step 0."""
        starts = {entry.untrained for entry in self.measures.values()}
        return tuple(measure for measure in self.columns if measure.name not in starts)

    @property
    def drawn(self) -> Measure:
        """The measure that ``answer.y`` names."""
        return next(measure for measure in self.columns if measure.name == self.answer.y)

    @property
    def comparisons(self) -> tuple[ClaimEntry, ...]:
        """All claims, with a value of every factor on both sides."""
        return tuple(
            replace(claim, arm=self.arm(claim.arm), against=self.arm(claim.against))
            for claim in self.claims
        )

    def sets(self, arm: Arm, stage: str) -> Sets:
        """A cell's config overrides for a stage: the stage's own, then those of its factors."""
        merged = dict(self.stages[stage].set)
        for factor, label in arm.items():
            merged |= self.factors[factor][label].get(stage, {})
        return merged

    def rate_times(self, arm: Arm, stage: str) -> float:
        """The multiple of a sweep's learning rate at which a cell's stage trains."""
        return 1.0

    def has_budget(self, stage: str) -> bool:
        """Whether the steps of a stage follow from FLOPs in any cell."""
        values = (value for values in self.factors.values() for value in values.values())
        stated = [self.stages[stage].set, *(value.get(stage, {}) for value in values)]
        return bool(self.stages[stage].flops or any(sets.get(FLOPS) for sets in stated))

    @property
    def reconstructing(self) -> str | None:
        """The first stage that evaluates the PSNR of a VAE, if there is one."""
        stages = (m.stage for m in self.measures.values() if (m.value, m.of) == ("psnr", None))
        inputs = ((name, self.stages[name].set) for name in stages)
        return next((name for name, sets in inputs if "vae" in sets and "latte" not in sets), None)

    @property
    def shared(self) -> tuple[Path, ...]:
        """The folders in ``shares``, without the study's own, which an extended file may list."""
        own = Path(self.folder).resolve()
        return tuple(Path(other) for other in self.shares if Path(other).resolve() != own)

    @property
    def read(self) -> tuple[str, ...]:
        """The stages from which a measure or a cost is read."""
        readings = [*self.measures.values(), *self.costs.values()]
        return tuple(dict.fromkeys(reading.stage for reading in readings))


def labelled(cell: str | Mapping[str, Any]) -> str | dict[str, str]:
    """Convert a cell's factor labels to strings, since YAML may have read them as numbers."""
    return cell if isinstance(cell, str) else {f: str(label) for f, label in cell.items()}


def with_rows(
    study: DeclaredStudy,
    factor: str,
    rows: dict[str, dict[str, Sets]],
    *,
    renamed: Mapping[str, str],
) -> DeclaredStudy:
    """Give a factor other values, and leave out the claims about those that it no longer has.

    ``renamed`` gives the new name of each former value that stays under another.
    """

    def side(cell: str | dict[str, str]) -> dict[str, str]:
        cell = {factor: cell} if isinstance(cell, str) else cell
        return {f: renamed.get(label, label) if f == factor else label for f, label in cell.items()}

    gone = {renamed.get(label, label) for label in study.factors[factor]} - rows.keys()
    claims = []
    for claim in study.claims:
        arm, against = side(claim.arm), side(claim.against)
        if gone.isdisjoint((arm.get(factor), against.get(factor))):
            claims.append(replace(claim, arm=arm, against=against))
    return replace(study, factors=study.factors | {factor: rows}, claims=tuple(claims), paper={})


# --- Validation

DATA = ("unique_samples", "epochs", "steps", "videos")
"""Keys of an outcome's ``data``."""
MOST_CELLS, MOST_TRIALS = 10_000, 100_000
"""The limits on cells, and on cells times seeds. Ours: hundreds of times any shipped study's."""


def check_study(study: DeclaredStudy) -> None:
    """Refuse unknown names, factors that set the same key, and empty studies.

    Raises:
        ConfigError: naming the key at fault.
    """
    if study.laws and not study.factors:  # it is checked again when its laws have become factors
        _check_stages(study)
        _check_laws(study)
        return
    _check_whole(study)
    check_size(study, len(study.seeds))
    _check_stages(study)
    _check_overlaps(study)
    _check_questions(study)
    _check_cells(study)


def check_size(study: DeclaredStudy, num_seeds: int) -> None:
    """Refuse a study that is too large to expand, without expanding it.

    Raises:
        ConfigError: with its size and the limit.
    """
    cells = len(study.cells) or math.prod(map(len, study.factors.values()))
    if cells > MOST_CELLS:
        count = f"{cells:,}" if cells < 10**15 else f"about 10^{math.log10(cells):.0f}"
        raise ConfigError(
            f"factors: {count} rows, and a study may have {MOST_CELLS:,}; use fewer values, or "
            "list the combinations to run under `cells`"
        )
    if cells * num_seeds > MOST_TRIALS:
        raise ConfigError(
            f"seeds: {cells:,} rows x {num_seeds:,} seeds, and a study may have {MOST_TRIALS:,} "
            "in all; use fewer of either"
        )


def _check_whole(study: DeclaredStudy) -> None:
    if not (study.stages and study.factors and study.measures and study.seeds):
        raise ConfigError("a study needs at least one stage, factor, measure and seed")
    for factor, values in study.factors.items():
        if not values:
            raise ConfigError(f"factors.{factor}: has no values")


def _check_laws(study: DeclaredStudy) -> None:
    for name, law in study.laws.items():
        with prefixed(f"laws.{name}.stage"):
            known(law.stage, [n for n, one in study.stages.items() if one.config], "stage")
        with prefixed(f"laws.{name}.subset"):
            known(law.subset, references(study.stages[law.stage].set), "stage that it reads")


def _check_stages(study: DeclaredStudy) -> None:
    """Check the stages' names, the references to them, and the overrides of their keys."""
    for name, entry in study.stages.items():
        if not name.isidentifier():
            raise ConfigError(f"stages.{name}: a name has letters, digits and _, got {name!r}")
        scores = entry.command and not entry.command.startswith(("pvvae data ", "pvvae export "))
        if scores and study.score_on == "validation":
            raise ConfigError(
                f"stages.{name}: its command would score test videos in spite of "
                f"score_on=validation; add stages.{name}=null, or leave score_on out"
            )
        with prefixed(f"stages.{name}.set"):
            _check_keys(study, entry, entry.set)
            for other in references(entry.set):
                known(other, study.stages, "stage")
        with prefixed(f"stages.{name}.after"):
            for other in entry.after:
                known(other, study.stages, "stage")
        with prefixed(f"stages.{name}.sweep.by"):
            for factor in (entry.sweep and entry.sweep.by) or ():
                known(factor, study.factors, "factor")
    for size, changes in study.sizes.items():
        with prefixed(f"sizes.{size}"):
            if not study.variables:
                raise ConfigError("needs `variables`, such as variables: {size: full}")
            for stage, keys in changes.items():
                known(stage, study.stages, "stage")
                _check_keys(study, study.stages[stage], keys)
    for factor, values in study.factors.items():
        for label, changes in values.items():
            with prefixed(f"factors.{factor}.{label}"):
                for stage, keys in changes.items():
                    for named in (stage, *references(keys)):
                        known(named, study.stages, "stage")
                    _check_keys(study, study.stages[stage], keys)


def _check_keys(study: DeclaredStudy, entry: StageEntry, keys: Sets) -> None:
    """Refuse overrides of a run's folder or seed, and an invalid ``flops`` or ``rate_of``."""
    for key, value in keys.items():
        if key == FLOPS and entry.config:
            budget_of(value)
        if key == RATE_OF and entry.config and value is not None:
            if entry.sweep is None or not isinstance(value, str | dict):
                raise ConfigError(f"{key}: names a row, as a claim does, in a stage with `sweep`")
            with prefixed(key):
                study.arm(labelled(value))
        if key == "run":
            raise ConfigError("run: a study names its runs' folders itself")
        if key == "seed" and entry.seeded:
            raise ConfigError(
                "seed: is one of the study's `seeds`; a stage that is `common` to all has its own"
            )


def _check_overlaps(study: DeclaredStudy) -> None:
    """Two factors may not set one key, nor a key and a part of it: a cell would have only one."""
    for one, other in itertools.combinations(study.factors, 2):
        for (stage, key), (stage_too, key_too) in itertools.product(
            _touched(study, one), _touched(study, other)
        ):
            if stage == stage_too and overlap(key, key_too):
                raise ConfigError(
                    f"factors {one!r} and {other!r} both set {key} of stage {stage!r}; a row "
                    "would have only one of them"
                )


def _touched(study: DeclaredStudy, factor: str) -> list[tuple[str, str]]:
    """Stages and their keys that the values of a factor set, each once."""
    values = study.factors[factor].values()
    found = ((stage, key) for value in values for stage, keys in value.items() for key in keys)
    return list(dict.fromkeys(found))


def _check_questions(study: DeclaredStudy) -> None:
    """Check that measures, costs, claims and the answer name only what the study defines."""
    with prefixed("baseline"):
        study.arm(study.baseline)
    for what, readings in (("measures", study.measures), ("costs", study.costs)):
        for name, reading in readings.items():
            with prefixed(f"{what}.{name}.stage"):
                known(reading.stage, study.stages, "stage")
    for name, measure in study.measures.items():
        if measure.untrained is not None:
            with prefixed(f"measures.{name}.untrained"):
                known(measure.untrained, study.measures, "measure")
    if study.data is not None:
        with prefixed("data"):
            known(study.data, study.stages, "stage")
    for number, claim in enumerate(study.claims):
        with prefixed(f"claims[{number}]"):
            _check_claim(study, claim)
    with prefixed("answer"):
        _check_answer(study)


def _check_claim(study: DeclaredStudy, claim: ClaimEntry) -> None:
    known(claim.measure, study.measures, "measure")
    if claim.over:
        _check_over(study, claim)
    if study.arm(claim.arm) == study.arm(claim.against):
        raise ConfigError(
            f"compares {arm_name(study.arm(claim.arm))!r} with itself; `against` is the baseline "
            "unless the claim names another"
        )
    _check_sides(study, claim)


def _check_sides(study: DeclaredStudy, claim: ClaimEntry) -> None:
    """Refuse a claim unless the study runs both of its sides, at each value it is asked over."""
    cells = [arm_name(arm) for arm in study.arms]
    places = [{claim.over: value} for value in study.factors[claim.over]] if claim.over else [{}]
    for where in ("arm", "against"):
        with prefixed(where):
            for place in places:
                known(arm_name({**study.arm(getattr(claim, where)), **place}), cells, "row")


def _check_over(study: DeclaredStudy, claim: ClaimEntry) -> None:
    known(claim.over, study.factors, "factor")
    for where in ("arm", "against"):
        chosen = getattr(claim, where)
        if isinstance(chosen, str) or claim.over in chosen:
            raise ConfigError(
                f"{where}: cannot choose a value of {claim.over!r}, because `over` pools all of "
                "them; write it as {FACTOR: VALUE} with another factor, or remove `over`"
            )


def _check_answer(study: DeclaredStudy) -> None:
    """Check the names in ``answer``, and that only one factor varies along a scaling curve."""
    answer = study.answer
    if answer.y or answer.kind != "table":
        known(answer.y, study.measures, "measure")
    if answer.by:
        known(answer.by, study.factors, "factor")
    if answer.summary and not answer.y:
        raise ConfigError("summary: needs a measure to plot; name it as y")
    if answer.doubling and not (answer.kind == "scaling" and answer.summary):
        raise ConfigError("doubling: is part of a law's summary; set kind: scaling, summary: true")
    for curve in answer.targets:
        known(curve, filter(None, dict.fromkeys(map(answer.curve_of, study.arms))), "curve")
    costs = (*study.costs, "seconds", "flops")
    if answer.kind == "pareto" and answer.x:  # without it, all known costs are drawn
        known(answer.x, costs, "cost")
    if answer.kind == "correlation":
        known(answer.x, study.measures, "measure")
    if answer.curves:
        if answer.kind != "benchmark":
            raise ConfigError("curves: only a benchmark has them; set kind: benchmark, or use by")
        known(answer.x, (*DATA, *costs), "size")
        cells = list(itertools.chain(*answer.curves.values()))
        for cell in cells:
            known(cell, map(arm_name, study.arms), "row")
            if cells.count(cell) > 1:
                raise ConfigError(f"curves: {cell!r} is listed twice; put it on one curve")
    if answer.kind == "scaling":
        counted = {"parameters"} & study.factors.keys()  # rows of other networks record them
        known(answer.x, (*DATA, *costs, *counted), "size")
        varying = [f for f in study.factors if len({arm[f] for arm in study.arms}) > 1]
        sizes = [factor for factor in varying if factor != answer.by]
        if len(sizes) > 1:
            raise ConfigError(
                f"by: a law needs the sizes of one factor, but {' and '.join(map(repr, sizes))} "
                "would make one curve; name one of them"
            )


def _check_cells(study: DeclaredStudy) -> None:
    """Check that no two cells have one name, and that ``paper`` names existing cells."""
    for number, cell in enumerate(study.cells):
        with prefixed(f"cells[{number}]"):
            study.arm(cell)
    names = dict.fromkeys(map(arm_name, study.arms))
    if len(names) < len(study.arms):
        raise ConfigError("cells: a row is listed twice")
    for name in study.paper:
        with prefixed("paper"):
            known(name, names, "row")


# --- Reading

MADE_BY_LAWS = ("factors", "cells", "measures", "claims", "answer")


@dataclass(frozen=True, kw_only=True)
class Study(DeclaredStudy):
    """A study whose keys have been checked for consistency."""

    def __post_init__(self) -> None:
        check_study(self)


_Unchecked = type("Study", (DeclaredStudy,), {})
"""The keys of a study under the name that messages give it."""


def read_study(path: Path, overrides: Sequence[str] = (), *, adapted: bool = False) -> Study:
    """Read and check a study's file, without opening the configs that its stages name.

    ``adapted`` applies ``with_variables``.

    Raises:
        ConfigError: for anything wrong with it.
    """
    return decode_study(merge_study(path, overrides, Conditions(adapted=adapted)).data, path)


def decode_study(
    data: Mapping[str, Any],
    path: Path,
    *,
    adapt: Callable[[DeclaredStudy], DeclaredStudy] = lambda study: study,
) -> Study:
    """Check the merged keys of the study in ``path``. Raises as :func:`read_study` does.

    ``adapt`` changes the study before its keys are checked against each other, so that a claim
    may name a row that a variable adds.
    """
    if data.get("laws") and any(data.get(key) for key in MADE_BY_LAWS):
        raise ConfigError(f"{path}: laws: make their own {', '.join(MADE_BY_LAWS)}; remove those")
    if "factors" not in data and not data.get("laws"):
        raise ConfigError(f"{path}: not a study: it has no factors; see configs/studies")
    with prefixed(str(path)):
        # null is absent: a study can give up what the one that it extends has.
        stated = {key: value for key, value in data.items() if value is not None}
        declared: DeclaredStudy = codec.decode(_Unchecked, stated)
        return Study(**vars(adapt(declared)))
