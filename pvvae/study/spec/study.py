"""Reading a study's file: stages, factors, measures and claims.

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

``$images`` is the run folder of stage ``images``, and makes ``vae`` wait for it. A stage may be
a ``command`` of pvvae, in which ``{run}`` is its folder and any key of its ``set`` may stand. A
study that ``extends`` another gives up a key of it by null: ``costs: null``.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.study.spec.checks import check_study
from pvvae.study.spec.declared import DeclaredStudy

MADE_BY_LAWS = ("factors", "cells", "measures", "claims", "answer")


@dataclass(frozen=True, kw_only=True)
class Study(DeclaredStudy):
    """A study whose file holds together."""

    def __post_init__(self) -> None:
        check_study(self)


def read_study(
    path: Path,
    overrides: Sequence[str] = (),
    *,
    adapted: bool = False,
    size: str | None = None,
    on_balls: bool = False,
) -> Study:
    """A study's file; nothing of what it names is opened.

    ``adapted`` applies ``with_variables``, and ``size`` its entry of ``with_size``. ``on_balls``
    applies ``with_balls`` instead of that entry, if the file has it.

    Raises:
        ConfigError: for anything wrong with it.
    """
    data = codec.read_yaml(path)
    if adapted:
        data = _merged(data, data.get("with_variables"))
    if on_balls and data.get("with_balls"):
        data = _merged(data, data["with_balls"])
    elif isinstance(by_size := data.get("with_size"), Mapping):
        data = _merged(data, by_size.get(size))
    wanted = codec.apply_overrides(data, overrides).get("include") or []
    for name in map(str, wanted if isinstance(wanted, list) else [wanted]):
        parts = codec.decode(dict[str, Any], data.get("optional") or {}, f"{path}: optional")
        if name not in parts:
            remedy = f"choose from {', '.join(parts)}" if parts else "leave it out"
            raise ConfigError(f"{path}: include: there is no optional part {name!r}; {remedy}")
        data = _merged(data, parts[name])
    if data.get("added"):
        data = _merged(data, codec.apply_overrides(data, overrides).get("added"))
    data = codec.apply_overrides(data, overrides)
    data["laws"] = _without_nulls(data.get("laws"), 1)
    if data.get("laws") and any(data.get(key) for key in MADE_BY_LAWS):
        raise ConfigError(f"{path}: laws: make their own {', '.join(MADE_BY_LAWS)}; remove those")
    if "factors" not in data and not data.get("laws"):
        raise ConfigError(f"{path}: not a study: it has no factors; see configs/studies")
    try:
        # null is absent: a study can give up what the one that it extends has.
        return codec.decode(Study, {key: v for key, v in data.items() if v is not None})
    except ConfigError as error:
        raise ConfigError(f"{path}: {error}") from None


def _merged(data: dict[str, Any], changes: Any) -> dict[str, Any]:
    if not isinstance(changes, Mapping):
        return data
    merged = codec.merge(data, changes)
    depths = {"stages": 1, "measures": 1, "costs": 1, "slurm": 1, "factors": 3}
    return {key: _without_nulls(value, depths.get(key, 0)) for key, value in merged.items()}


def _without_nulls(value: Any, depth: int) -> Any:
    if not (depth and isinstance(value, Mapping)):
        return value
    return {k: _without_nulls(part, depth - 1) for k, part in value.items() if part is not None}
