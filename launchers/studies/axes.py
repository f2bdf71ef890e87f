"""Comparing networks along an axis: ``networks=`` with ``subsets=`` or with ``parameters=``.

``backbones.yaml`` and ``data_size.yaml`` each borrow from the other what they lack for that, so
both make the same training runs. No run depends on which other sizes are listed, or on any network
but the first. So a size, a network or a seed that is added later trains alone.
"""

import math
import re
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from launchers.recipe.rules import NETWORKS
from launchers.shipped_configs import config_named
from launchers.studies.networks import EQUAL, FACTOR, NETWORK, with_networks
from launchers.studies.subsets import (
    FORECAST,
    LATTE_VIDEOS,
    SUBSETS,
    as_list,
    on_all_videos,
    sizing,
    with_subsets,
)
from pvvae.errors import ConfigError, quoted
from pvvae.study.outcomes import Arm, size_name
from pvvae.study.scaling.power_law import APART, has_enough_sizes
from pvvae.study.scaling.power_law_analysis import FEWEST
from pvvae.study.spec.entries import BASELINE, FLOPS, VIDEOS, ClaimEntry
from pvvae.study.spec.removal import is_users, with_users_keys
from pvvae.study.spec.sections import MergedStudy
from pvvae.study.spec.study import DeclaredStudy, Study, read_study
from pvvae.study.wording import millions, named

PARAMETERS = "parameters"
AXES = VIDEOS, PARAMETERS
"""The factors of the sizes. ``parameters`` is also the variable, and the key of its rows."""
COMPARISON, SCALING = "backbones", "data_size"
"""The shipped studies that take these variables."""
SAME_CLIPS = "{vae.data.train}"
"""The value by which a stage learns from the videos that its row's VAE has."""
UNITS = {"": 1, "K": 10**3, "M": 10**6, "B": 10**9}


def axis_of(study: DeclaredStudy) -> str | None:
    """The factor along which a study compares its networks, if there is one."""
    answer = study.answer
    is_over = answer.kind == "scaling" and answer.by == FACTOR and answer.x in AXES
    return answer.x if is_over and answer.x in study.factors else None


def with_axes(
    study: DeclaredStudy,
    variables: Mapping[str, Any],
    merged: MergedStudy,
    flaws: list[str],
    *,
    backbone: str | None,
) -> DeclaredStudy:
    """Apply the variables that make rows, and add dropped keys to ``flaws``.

    ``backbone`` is the variable of that name, if the command line has it.

    Raises:
        ConfigError: for a wrong value, or variables that do not combine.
    """
    given = {name for name, value in variables.items() if value is not None}
    adds_keys = "networks" in given and study.answer.by != FACTOR
    is_scaling = study.answer.kind == "scaling" and (adds_keys or FACTOR not in study.factors)
    combines = {"networks", SUBSETS, PARAMETERS} <= variables.keys()
    combines = combines and (is_scaling or (FACTOR in study.factors and not sizing(study)))
    asking = {"networks", "equal", PARAMETERS} if is_scaling else {SUBSETS, PARAMETERS}
    asking |= {"sweep"} if is_scaling and variables.get("sweep") is not False else set()
    if not (combines and given & asking):
        if combines and not is_scaling and (idle := sorted(given & {FORECAST, LATTE_VIDEOS})):
            raise ConfigError(f'{idle[0]}: needs several sizes; add "{SUBSETS}=[8, 32, 128]"')
        return with_networks(with_subsets(study, variables, merged), variables, merged, flaws)
    _check(given, variables, backbone)
    default = ["cnn", "vit"]
    if is_scaling:
        default = [backbone or study.variables.get("backbone") or "vit"]
        study = _as_comparison(study, merged)
    elif backbone:
        raise ConfigError(f'backbone: this study compares networks; give "networks=[{backbone}]"')
    networks = variables["networks"] if "networks" in given else default
    study = with_networks(study, {**variables, "networks": networks}, merged, flaws)
    study = _with_curves(study, merged, borrows=not is_scaling)
    if PARAMETERS in given:
        study = _over_parameters(study, variables, merged)
    else:
        study = _over_videos(with_subsets(study, variables, merged))
    return _described(study, merged)


def check_law(study: DeclaredStudy, keys: Mapping[str, Any]) -> None:
    """Refuse ``networks=`` among the ``keys`` of a joint law, and name the variable that it takes.

    Raises:
        ConfigError: with that remedy.
    """
    if study.laws and "networks" in keys:
        names = (str(one).strip() for one in as_list(keys["networks"]))
        name = next((one for one in names if one.endswith(".yaml")), "vit")
        raise ConfigError(
            f"networks: a joint law is of one network; give backbone={name}, which takes one of "
            "ours, or a YAML file that size= does not scale, or compare networks with "
            f"configs/studies/{SCALING}.yaml"
        )


def _check(given: set[str], variables: Mapping[str, Any], backbone: str | None) -> None:
    if backbone and "networks" in given:
        raise ConfigError(f"backbone: networks= gives all networks; add {backbone} to that list")
    if PARAMETERS in given and (others := sorted(given & {SUBSETS, LATTE_VIDEOS})):
        raise ConfigError(
            f"{PARAMETERS}: a curve has one axis, so leave out {others[0]}=; "
            "configs/studies/scaling_law.yaml varies the size and the data of one network"
        )
    if PARAMETERS in given and variables.get("equal") == PARAMETERS:
        raise ConfigError(f"equal: {PARAMETERS}= already matches the parameters; use equal=steps")


def _shipped(name: str, *words: str) -> Study:
    return read_study(config_named(f"configs/studies/{name}.yaml"), words)


def _as_comparison(study: DeclaredStudy, merged: MergedStudy) -> DeclaredStudy:
    """A study of one curve with the budgets, sweeps and seeds of the comparison of networks."""
    by, ours = study.answer.by, _shipped(COMPARISON)
    curves = study.factors.get(by, {})
    if len(curves) > 1 or any(curves.values()):
        raise ConfigError(
            f"networks: each network is one curve, but the factor {by!r} has curves of its own "
            f"({', '.join(curves)}); leave out include=baseline, or those rows"
        )
    stages = dict(study.stages)
    for name in (name for name, entry in ours.stages.items() if entry.flops and name in stages):
        own, theirs = stages[name], ours.stages[name]
        stated = {key for change in merged.changes("stages", name) for key in change.sets}
        keys = {key: getattr(theirs, key) for key in {FLOPS, "sweep"} - stated}
        stages[name] = replace(own, set=theirs.set | own.set, **keys)
    settings = (key for key in ("seeds", "count_optimizer") if not is_users(merged, key))
    return replace(
        study,
        stages=stages,
        factors={FACTOR: {}} | {name: rows for name, rows in study.factors.items() if name != by},
        baseline={name: label for name, label in study.baseline.items() if name != by},
        variables={name: value for name, value in study.variables.items() if name != "backbone"},
        **{key: getattr(ours, key) for key in settings},
    )


def _with_curves(study: DeclaredStudy, merged: MergedStudy, *, borrows: bool) -> DeclaredStudy:
    """Make each network a curve. A study that ``borrows`` takes the subsets and the loss too."""
    if borrows:
        ours = _shipped(SCALING, "include=latte")
        place = sizing(ours)
        assert place is not None
        stages = {place[1]: ours.stages[place[1]]} | study.stages
        for name in stages.keys() & ours.stages.keys():
            sets = {k: v for k, v in ours.stages[name].set.items() if k.endswith("train")}
            stages[name] = replace(stages[name], set=stages[name].set | sets)
        y = study.answer.y if is_users(merged, "answer", "y") else ours.answer.y
        study = replace(
            study,
            stages=stages,
            factors=study.factors | {VIDEOS: ours.factors[VIDEOS] | study.factors.get(VIDEOS, {})},
            measures={ours.answer.y: ours.measures[ours.answer.y]} | study.measures,
            answer=replace(ours.answer, y=y),
        )
    first, *others = rows = dict(study.factors[FACTOR])
    # At every size, the first network takes its own steps and so sets the budget of the others.
    free = (name for name, entry in study.stages.items() if entry.flops == BASELINE)
    rows[first] = rows[first] | {name: {FLOPS: None} | rows[first].get(name, {}) for name in free}
    claims = study.claims
    if not is_users(merged, "claims"):
        measures = dict.fromkeys((study.answer.y, *(claim.measure for claim in claims)))
        claims = tuple(
            ClaimEntry(subject=f"at the largest size, {name}", measure=one, arm={FACTOR: name})
            for name in others
            for one in measures
        )
    return replace(
        study,
        factors=study.factors | {FACTOR: rows},
        claims=claims,
        answer=replace(study.answer, by=FACTOR),
    )


def _over_videos(study: DeclaredStudy) -> DeclaredStudy:
    """Let only the rows train on subsets, so that each network's one sweep has all videos."""
    factor, stage = sizing(study) or (VIDEOS, "")
    study, taking = on_all_videos(study, stage)
    rows = {
        label: changes | {name: sets | changes.get(name, {}) for name, sets in taking.items()}
        for label, changes in study.factors[factor].items()
    }
    stages = {
        name: replace(entry, sweep=replace(entry.sweep, without=(factor,)))
        for name, entry in study.stages.items()
        if entry.sweep and entry.sweep.by is None
    }
    return replace(study, stages=study.stages | stages, factors=study.factors | {factor: rows})


def _over_parameters(
    study: DeclaredStudy, variables: Mapping[str, Any], merged: MergedStudy
) -> DeclaredStudy:
    """Put the numbers of parameters in the place of the subsets."""
    factor, stage = sizing(study) or (VIDEOS, "")
    study, _ = on_all_videos(study, stage)
    first = study.factors[FACTOR][study.baseline[FACTOR]]
    stages = [name for name, sets in first.items() if NETWORK in sets]
    rows = {
        millions(count): {name: {PARAMETERS: count} for name in stages}
        for count in _counts(PARAMETERS, variables[PARAMETERS])
    }
    rows = with_users_keys(rows, study, merged, PARAMETERS)
    answer = replace(study.answer, x=PARAMETERS)
    if variables.get(FORECAST) is not None:
        answer = replace(answer, forecast=tuple(map(float, _counts(FORECAST, variables[FORECAST]))))
    return replace(
        study,
        factors={f: own for f, own in study.factors.items() if f != factor} | {PARAMETERS: rows},
        baseline={f: v for f, v in study.baseline.items() if f != factor}
        | {PARAMETERS: list(rows)[-1]},
        answer=answer,
    )


def _counts(name: str, given: Any) -> list[int]:
    """Read numbers of parameters, such as 20M, in ascending order."""
    counts = []
    for value in as_list(given) or [""]:
        found = re.fullmatch(r"(\d{1,13}(?:\.\d+)?(?:E\d)?)([KMB]?)", str(value).strip().upper())
        if not (found and 1e3 <= (count := round(float(found[1]) * UNITS[found[2]])) <= 1e12):
            raise ConfigError(
                f"{name}: takes numbers of parameters from 1K to 1000B, as in "
                f'"{name}=[20M, 40M, 80M]"; got {quoted(value)}'
            )
        if count in counts:
            raise ConfigError(f"{name}: {millions(count)} is listed twice; remove one")
        counts.append(count)
    return sorted(counts)


def _described(study: DeclaredStudy, merged: MergedStudy) -> DeclaredStudy:
    """Add the axis to the title and the note of a comparison."""
    is_swept = any(entry.sweep for entry in study.stages.values())
    if study.answer.x == PARAMETERS:
        said = (
            "The networks are matched at each size, and the first takes the same steps at all. "
            "Each network has the width that comes nearest to a row's parameters, and the gaps are "
            "interpolated to equal parameters."
        )
        if study.variables["equal"] == FLOPS:
            said += " A network that is larger than the first gets more FLOPs in proportion."
        said += " Each size has its own sweep." * is_swept
    else:
        said = (
            "Each seed draws its own nested subsets, which all networks share. A network takes the "
            "same steps on all of them, and all runs are scored on the same held-out clips."
        )
        if any(entry.sweep and entry.sweep.without for entry in study.stages.values()):
            said += " A network's sweep trains on all videos, and gives the rate for every subset."
    texts: dict[str, Any] = {
        "title": f"{study.title}, over the {size_name(study.answer.x)}",
        "note": f"{study.note} {said}",
    }
    return replace(study, **{k: text for k, text in texts.items() if not is_users(merged, k)})


# --- The sizes that the networks reach


def with_reached_sizes(
    study: Study, reached: Sequence[tuple[Arm, int, int | None]], flaws: list[str]
) -> tuple[Study, list[str]]:
    """Keep one row for each size that a network reaches, with a note on each that is left out.

    ``reached`` has each row, the parameters that it asks for, and those that its network has.
    """
    sizes: dict[str, dict[int | None, Arm]] = {}
    for arm, _, own in sorted(reached, key=lambda one: abs(math.log((one[2] or 1) / one[1]))):
        sizes.setdefault(arm[FACTOR], {}).setdefault(own, arm)
    kept = [(arm, own) for arm, _, own in reached if sizes[arm[FACTOR]][own] == arm]
    notes = [
        f"The nearest that {named(arm[FACTOR])} comes to {arm[PARAMETERS]} parameters is its row "
        f"of {nearest[PARAMETERS]}, so it has no other."
        for arm, _, own in reached
        if (nearest := sizes[arm[FACTOR]][own]) != arm
    ]
    if not any(has_enough_sizes(filter(None, own)) for own in sizes.values()):
        flaws.append(
            f"No network reaches {FEWEST} sizes that differ by a factor of {APART}, which a law "
            "needs. Only a network's key `width` is scaled, so give it one, or list other sizes."
        )
    first = study.baseline[FACTOR]
    baseline = dict([arm for arm, _ in kept if arm[FACTOR] == first][-1])
    moved = replace(study, baseline=baseline, claims=())

    def is_fair(claim: ClaimEntry) -> bool:
        sides = [moved.arm(side) for side in (claim.arm, claim.against)]
        counts = [own for arm, own in kept if arm in sides and own]
        is_across = sides[0][PARAMETERS] != sides[1][PARAMETERS]
        return len(counts) == 2 and (is_across or max(counts) < APART * min(counts))

    cells = tuple(dict(arm) for arm, _ in kept)
    return replace(moved, cells=cells, claims=tuple(filter(is_fair, study.claims))), notes


# --- Folders


def comparison_places(study: Study, size: str) -> dict[str, Any]:
    """The folder of a comparison, which no added network changes, and those that it reuses."""
    axis = f"_by_{axis}" if (axis := axis_of(study)) else ""
    # Whoever chooses another folder wants other runs.
    shipped = [f"runs/studies/{name}" for name in (COMPARISON, SCALING)]
    roots = shipped if study.folder in shipped else [study.folder]
    endings = ["", *(f"_by_{one}" for one in AXES)]
    others = [size, *(f"{size}_equal_{one}{end}" for one in EQUAL for end in endings)]
    others += [f"{network}_{size}" for network in NETWORKS]  # the studies of one network
    return {
        "folder": f"{study.folder}/{size}_equal_{study.variables['equal']}{axis}",
        "shares": (*study.shares, *(f"{root}/{name}" for root in roots for name in others)),
    }
