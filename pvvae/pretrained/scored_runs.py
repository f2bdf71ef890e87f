"""Choosing the run that a pipeline's folder stands for, preferably the one that was scored."""

from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pvvae.errors import ConfigError
from pvvae.pretrained.weight_files import model_folder
from pvvae.run.declarations import interface_of
from pvvae.run.fingerprints import path_in_run
from pvvae.run.folder import SAMPLED, checkpoint_folders, is_finished, is_run, read_config, run_of
from pvvae.run.inputs import in_words
from pvvae.run.interface import VAES, Output
from pvvae.run.outdated import changes_under
from pvvae.run.progress import say
from pvvae.run.replaced import version_read_by
from pvvae.run.trust import check_stored_vae, checked_config

Runs = dict[Path, dict[str, Any]]
"""Stored configs by run folder."""


@dataclass(frozen=True, kw_only=True)
class ScoredGenerator:
    """A denoiser, and how its samples were made."""

    latte: Path
    vae: Path | None = None
    """Its fine-tuned decoder; None is the VAE that made its latents."""
    sampler: dict[str, Any] | None = None
    """The sampler's settings; None means those that the denoiser recommends."""
    average: bool = True


def holds_runs(folder: Path) -> bool:
    """Whether ``folder`` is a pipeline's: it is no run, but has runs directly in it."""
    return not is_run(folder) and any(folder.glob("[!.]*/config.yaml"))


def scored_vae(source: Path, *, key: str = "vae", quiet: bool = False) -> Path:
    """The VAE that a pipeline has evaluated, or else trained last; any other source as it is.

    With the ``key`` predictor, it is the one whose predictions were scored. An exported generator
    stands for its VAE.

    Raises:
        ConfigError: if the pipeline has no trained VAE, or several.
    """
    source = model_folder(source)
    if not holds_runs(source):
        has_vae = (source / "model_index.json").is_file() and (source / "vae").is_dir()
        return source / "vae" if has_vae else source
    runs = _runs_in(source)
    evaluations = _holding(runs, "reconstruction_scores")
    scored = _inputs(evaluations, key) or _inputs(evaluations, "vae")
    found = scored or next(filter(None, (_trained(runs, output) for output in VAES[::-1])), [])
    vae = _only(found, source, "VAE")
    if not quiet:
        _say_choice(source, f"the VAE of {vae}", evaluations)
    return vae


def stored_evaluation(folder: Path, output: Output = "reconstruction_scores") -> dict[str, Any]:
    """The config with which a pipeline has made these scores; empty if it has not."""
    for run, plain in _holding(_runs_in(folder), output).items():
        return checked_config(run, plain)  # its code passes into the caller's config
    return {}


def latents_in(folder: Path) -> Path | None:
    """A pipeline's finished run of extract_latents, if it has exactly one that is current."""
    found = _holding(_runs_in(folder), "latents")
    usable = [run for run in found if is_finished(run) and not changes_under(run)]
    return usable[0] if len(usable) == 1 else None


def latents_run(source: str | Path) -> Path:
    """The run of extract_latents in a pipeline's folder; any other source as it is.

    Raises:
        ConfigError: if the pipeline has no such run, or several.
    """
    if not holds_runs(path := model_folder(source)):
        return path
    if (found := latents_in(path)) is None:
        raise ConfigError(
            f"{source}: has no single run of extract_latents that is finished and current; "
            "name one that `pvvae status` shows"
        )
    return found


def run_for_key(key: str, source: Path, *, of_denoiser: bool) -> Path:
    """The run that a pipeline's folder stands for as the value of a stage's ``key``."""
    if key == "latents":
        return latents_run(source)
    if key not in ("latte", "samples") and not of_denoiser:
        return scored_vae(source, key="predictor" if key == "predictor" else "vae", quiet=True)
    if not holds_runs(source):
        return source / SAMPLED if key == "samples" and is_run(source / SAMPLED) else source
    runs = _runs_in(source)
    samples = _holding(runs, "samples")
    if key == "samples":
        return _only(list(samples), source, "sample")
    return _only(_inputs(samples, "latte") or _trained(runs, "denoiser"), source, "denoiser")


def scored_generator(source: Path) -> ScoredGenerator:
    """The generator of a pipeline's folder, or a denoiser's run with its fine-tuned decoder.

    Raises:
        ConfigError: if the pipeline has no trained denoiser, or several.
    """
    source = model_folder(source)
    if not holds_runs(source):
        is_latte = is_run(run := run_of(source)) and _holds(run, "denoiser")
        return ScoredGenerator(latte=source, vae=_decoder_of(run) if is_latte else None)
    runs = _runs_in(source)
    samples = _holding(runs, "samples")
    scored = _inputs(_holding(runs, "generation_scores"), "samples")
    samples = {run: samples[run] for run in scored if run in samples} or samples
    latte = _only(_inputs(samples, "latte") or _trained(runs, "denoiser"), source, "denoiser")
    if not samples:
        _say_choice(source, f"the denoiser of {latte}", {})
        tuned = _trained(runs, "decoder")
        return ScoredGenerator(latte=latte, vae=tuned[0] if len(tuned) == 1 else None)
    run, stored = next(iter(samples.items()))
    _say_choice(source, f"the weights and the sampler of {run}", {run: stored})
    return ScoredGenerator(
        latte=latte,
        vae=next(iter(_inputs({run: stored}, "vae")), None),
        sampler=stored.get("sampler"),
        average=stored.get("average", True),
    )


def _decoder_of(latte: Path) -> Path | None:
    """The fine-tuned decoder with which a pipeline, a table or a study has sampled a denoiser."""
    own = latte.resolve()
    runs = _runs_in(own.parent)
    if not _holding(runs, "samples"):  # the run alone may be linked to another disk
        runs = _runs_in(latte.absolute().parent)
    if (own.parent.parent.parent / "outcomes").is_dir():  # a study has runs/STAGE/RUN
        runs = _runs_in(own.parent.parent, pattern="[!.]*/[!.]*")
    samples = {
        run: stored
        for run, stored in _holding(runs, "samples").items()
        if [path.resolve() for path in _inputs({run: stored}, "latte")] == [own]
    }
    vaes = filter(is_run, _inputs(samples, "vae"))
    tuned = [vae for vae in vaes if _holds(vae, "decoder")]
    if len(tuned) > 1:
        say(f"{latte}: has {len(tuned)} fine-tuned decoders; choose one, as in --vae {tuned[0]}")
    return tuned[0] if len(tuned) == 1 else None


def _runs_in(folder: Path, *, pattern: str = "[!.]*") -> Runs:
    runs = {}
    for path in sorted(folder.glob(f"{pattern}/config.yaml")):
        with suppress(ConfigError, OSError):  # a run that is needed says so when it is opened
            runs[path.parent] = read_config(path.parent)
    return runs


def _holds(run: Path, output: Output) -> bool:
    return interface_of(read_config(run), run).output == output


def _holding(runs: Runs, output: Output) -> Runs:
    return {run: plain for run, plain in runs.items() if interface_of(plain, run).output == output}


def _trained(runs: Runs, output: Output) -> list[Path]:
    return [run for run in _holding(runs, output) if checkpoint_folders(run / "checkpoints")]


def _inputs(runs: Runs, key: str) -> list[Path]:
    """The different folders that ``key`` names, also after their pipeline's was renamed."""
    found = (
        folder_named(run, stored, key)
        for run, stored in runs.items()
        if isinstance(stored.get(key), str)
    )
    return list(dict.fromkeys(found))


def folder_named(run: Path, stored: dict[str, Any], key: str) -> Path:
    """The folder that ``key`` names in a run's stored config, even after a rename or a rerun."""
    if version := version_read_by(run, stored, key):
        return version
    name = stored[key]
    beside = run.parent / Path(name).name
    was_beside = Path(name).parent == Path(str(stored.get("run"))).parent
    found = beside if was_beside and beside.exists() else path_in_run(run, name)
    check_stored_vae(found, folder=run)
    return found


def _only(found: list[Path], folder: Path, what: str) -> Path:
    if not found:
        what = "samples" if what == "sample" else f"trained {what}"
        raise ConfigError(f"{folder}: has no {what} yet; `pvvae status` shows its runs")
    if len(found) > 1:
        raise ConfigError(f"{folder}: has {len(found)} {what}s; name one, such as {found[0]}")
    return found[0]


def _say_choice(folder: Path, what: str, scoring: Runs) -> None:
    changes = [one for run in scoring for one in changes_under(run) if one.key in ("vae", "latte")]
    if changes:
        what += f"; its report is outdated, since {in_words(changes)}"
    say(f"{folder}: using {what}{'' if scoring else ', which has not been scored'}")
