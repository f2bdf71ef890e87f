"""Whether a trained VAE's decoder can predict, and if not, which run before it can."""

from contextlib import suppress
from pathlib import Path
from typing import Any

from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.pretrained.box import HUB, PREFIX, read_manifest, shipped_folders, vae_path
from pvvae.pretrained.scored_runs import folder_named
from pvvae.pretrained.stored_facts import MANIFEST, PredictionFacts
from pvvae.pretrained.vae_folder import is_published, read_published_config
from pvvae.run.data_seen import value_at
from pvvae.run.declarations import interface_of
from pvvae.run.folder import is_run, read_config, run_of
from pvvae.run.own_code import code_of


def prediction_facts(source: Path, *, seen: tuple[Path, ...] = ()) -> PredictionFacts:
    """Whether a run, an export or ``box:NAME`` can predict; unknown for any other source.

    Raises:
        ConfigError: if the config of ``source`` itself cannot be read.
    """
    source = run_of(vae_path(source))
    if is_run(source) and source.resolve() not in seen:
        plain = read_config(source)
        if _trains_prediction(source, plain):
            return PredictionFacts(predicts=True)
        predictor = _earlier_predictor(source, plain, (*seen, source.resolve()))
        return PredictionFacts(predicts=False, predictor=predictor)
    if not is_published(source):
        return PredictionFacts()
    return boxed_facts(source) or read_published_config(source, others=True).prediction


def boxed_facts(folder: Path) -> PredictionFacts | None:
    """Whether a bundled VAE can predict, from its manifest; None if ``folder`` is not bundled."""
    folder = folder.resolve()
    if not (folder.parent / MANIFEST).is_file():
        return None
    about = read_manifest(folder.parent).vaes.get(folder.name)
    if about is None:
        return None
    if about.twin_of is None:
        stated = read_published_config(folder, others=True).prediction.predicts
        return PredictionFacts(predicts=about.role is None and stated is not False)
    is_shipped = folder.parent in (one.resolve() for one in shipped_folders())
    name = f"{PREFIX}{about.twin_of}" if is_shipped else _shown(folder.with_name(about.twin_of))
    return PredictionFacts(predicts=False, predictor=name)


def _trains_prediction(run: Path, plain: dict[str, Any]) -> bool:
    """Whether a run withholds the future of videos, and asks the decoder for it."""
    buckets = value_at(plain, "data.buckets") or ()
    if all(one["frames"] == 1 for one in buckets):
        return False
    if value_at(plain, "objective.weight_predicted") == 0:
        return False
    masking = value_at(plain, "objective.masking")
    if masking is None:
        return bool(value_at(plain, "objective.max_drop_ratio"))
    from pvvae.vae.plugins import MaskingConfig  # few runs need the objective's plugins

    with code_of(run, plain):
        return codec.decode(MaskingConfig, masking, f"{run}: objective.masking").predicts_future


def _earlier_predictor(run: Path, plain: dict[str, Any], seen: tuple[Path, ...]) -> str | None:
    """The nearest VAE along the chain of ``init`` that can predict. Nothing is downloaded."""
    init = plain.get("init")
    if not isinstance(init, str) or init.startswith(HUB):
        return None
    before = folder_named(run, plain, "init")
    if not (init.startswith(PREFIX) or before.exists()):
        # The run has moved without it. A decoder's fine-tuning starts from the predictive stage.
        return init if interface_of(plain, run).output == "decoder" and not before.suffix else None
    with suppress(ConfigError):  # a damaged earlier run must not keep this one from loading
        facts = prediction_facts(before, seen=seen)
        return _shown(before) if facts.predicts else facts.predictor
    return None


def _shown(path: Path) -> str:
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)
