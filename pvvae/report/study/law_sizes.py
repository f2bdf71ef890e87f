"""The advice of joint laws as size files, which ``pvvae pipeline size=FILE`` runs."""

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import yaml

from pvvae import config as codec
from pvvae.config.codec import ROOT, find_config
from pvvae.files import write_text
from pvvae.run.data_seen import value_at
from pvvae.run.fingerprints import digest_of
from pvvae.study.answers.law_advice import Advice
from pvvae.study.answers.law_analysis import LawAnalysis
from pvvae.study.spec.law_study import LawDesign, LawStudy
from pvvae.study.spec.lengths import at_length
from pvvae.study.spec.widths import near_width

BATCH = ("data.buckets", "data.slots", "batch", "slots")
"""Keys that decide the tokens of a step."""
HEADER = """\
# A scaling law's advice for {hours:g} hours of training in {stages}.
# Learning rates are extrapolated from the study's sweeps. Other stages keep their steps and rates.
"""


def write_sizes(study: LawStudy, laws: Sequence[LawAnalysis], folder: Path) -> list[str]:
    """Write a size for each budget, with all laws that advise on it; return their commands.

    A file is named after its content, so a later fit never changes what a pipeline is running.
    """
    variables = {name: str(value) for name, value in study.variables.items()}
    if "size" not in variables:
        return []
    size, backbone = variables["size"], variables.get("backbone")
    is_shipped = (ROOT / "sizes" / f"{size}.yaml").is_file()
    base = f"configs/sizes/{size}.yaml" if is_shipped else str(find_config(size).resolve())
    budgets: dict[float, dict[str, tuple[LawDesign, Advice]]] = {}
    for law in laws:
        for advice in law.advice:
            budgets.setdefault(advice.hours, {}).setdefault(law.design.part, (law.design, advice))
    commands = []
    for hours, parts in sorted(budgets.items()):
        network = parts["backbone"][0].network["name"] if "backbone" in parts else backbone
        # A size's keys for one of the paper's networks win over its general ones.
        is_papers = network in ("cnn", "vit") and backbone in (None, network)
        section = f"networks.{network}" if is_papers else "set"
        keys = {f"{section}.{k}": v for part in parts.values() for k, v in _keys(*part).items()}
        data = codec.apply_values({"extends": base}, keys)
        path = folder / f"size_{hours:g}h_{digest_of(data)[:6]}.yaml"
        stages = " and as many in ".join(design.plain["stage"] for design, _ in parts.values())
        if not path.exists():
            text = yaml.safe_dump(data, sort_keys=False, default_flow_style=None)
            write_text(path, HEADER.format(hours=hours, stages=stages) + text)
        words = [f"{name}={value}" for name, value in (variables | {"size": path}).items()]
        pipeline = f"configs/{network if is_papers else 'vit'}/pipeline.yaml"
        commands.append(shlex.join(["pvvae", "pipeline", pipeline, *words]))
    return commands


def _keys(design: LawDesign, advice: Advice) -> dict[str, Any]:
    """A backbone for all stages; the rest, such as batch and length, for the law's stage."""
    plain = design.plain
    network = {**design.network, **near_width(design.network, advice.width)}
    network.pop("num_classes", None)  # a pipeline takes them from its videos
    own = {key: value for key in BATCH if (value := value_at(plain, key)) is not None}
    own |= at_length(plain, advice.built_steps)
    own |= {f"optimizer.{key}": value for key, value in plain["optimizer"].items()}
    own["optimizer.lr"] = advice.rate
    keys = {f"{design.part}.{key}": value for key, value in network.items()}
    if design.part == "denoiser":  # sizes set it for its stage, which wins over a general key
        keys, own = {}, keys | own
    return keys | {f"{plain['stage']}.{key}": value for key, value in own.items()}
