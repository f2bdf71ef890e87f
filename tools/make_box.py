"""Make a box of trained runs: python -m tools.make_box OUT --vae NAME=RUN ... [--study FOLDER]

--vae NAME=RUN[=LABEL]      a VAE, of a run of stage predictive, say
--twin OF=RUN[=LABEL]       the one that was not taught to predict, as OF_twin
--start NAME=RUN[=LABEL]    the first VAE before training, for the demo
--baseline NAME=RUN[=LABEL] its PCA, RUN/baseline
--latte VAE=RUN             a Latte on the latents of that VAE, as VAE_latte
--generator NAME=RUN[=VAE]  a denoiser of any name; default VAE: the one that made its latents
                            NAME=RUN=NAME gives a VAE and its denoiser one name
--add                       add denoisers to the box in OUT, leaving its other files as they are
--overwrite                 with --add, replace a denoiser of the same name
--study FOLDER              outcomes of `pvvae study configs/studies/box.yaml`, for the card
--card FILE                 a card of your own, in the place of the one that is made

The study measures a box that is there: make it, run the study, remove the box and make it again
with --study. The networks come out the same, byte for byte.
"""

import argparse
import copy
from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from pvvae.data.latents.metadata import encoder_digest
from pvvae.denoiser.generator import open_generator
from pvvae.errors import ConfigError
from pvvae.model import PredictiveVAE
from pvvae.pretrained.baseline import FOLDER as BASELINE
from pvvae.pretrained.box import BoxedLatte, BoxedVAE, open_box
from pvvae.pretrained.box_writing import PackedLatte, PackedVAE, add_to_box, write_box
from pvvae.pretrained.runs import load_vae, trained_frames, trained_sizes, vae_config
from pvvae.pretrained.vae_folder import describe
from pvvae.run.folder import is_run, read_config
from pvvae.vae.predictor import prediction_facts
from tools.box_card import Trained, card


def main() -> None:
    """Make it, and say how large it is."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("out", type=Path)
    for option in ("--vae", "--twin", "--start", "--baseline", "--latte", "--generator"):
        parser.add_argument(option, action="append", default=[], metavar="NAME=RUN")
    parser.add_argument("--study", type=Path)
    parser.add_argument("--card", type=Path)
    parser.add_argument("--add", action="store_true")
    parser.add_argument("--overwrite", action="store_true")
    words = parser.parse_args()
    if words.add and (words.vae or words.twin or words.start or words.baseline or words.study):
        parser.error("--add takes only --latte, --generator, --card and --overwrite")
    try:
        total = _add(words) if words.add else _make(words)
    except ConfigError as error:
        parser.exit(2, f"{error}\n")
    print(f"{words.out}: {total / 2**20:.1f} MiB")


def _add(words: argparse.Namespace) -> int:
    """Add denoisers to an existing box; its bytes."""
    box = open_box(words.out)
    vaes = {name: box.vae(name) for name in box.vaes}
    lattes = {name: _latte(run, vae, vaes) for name, run, vae in _denoisers(words)}
    text = None if words.card is None else words.card.read_text()
    return add_to_box(words.out, lattes=lattes, card=text, overwrite=words.overwrite)


def _make(words: argparse.Namespace) -> int:
    """Write a new box; its bytes."""
    vaes, lattes, trained = {}, {}, []
    for name, run, label in map(_parts, words.vae):
        vaes[name] = _vae(run, BoxedVAE(label=label or name))
        trained.append(Trained(label=label or name, run=run, network="vae"))
    for name, run, label in map(_parts, words.twin):
        about = BoxedVAE(label=label or f"{name}, twin", twin_of=name)
        vaes[f"{name}_twin"] = _vae(run, about)
        trained.append(Trained(label=about.label, run=run, network="vae"))
    for name, run, label in map(_parts, words.start):
        vaes[name] = _vae(run, BoxedVAE(label=label or "before training", role="start"))
    for name, run, label in map(_parts, words.baseline):
        vaes[name] = _vae(run / BASELINE, BoxedVAE(label=label or "PCA", role="baseline"))
    for name, run, vae in _denoisers(words):
        if name in vaes and vae != name:
            raise ConfigError(f"{name}: is the name of a VAE; choose another for {run}")
        lattes[name] = _latte(run, vae, {key: packed.vae for key, packed in vaes.items()})
        label = f"Latte on {vaes[lattes[name].about.vae].about.label}"
        trained.append(Trained(label=label, run=run, network="denoiser"))
    text = card(trained, study=words.study) if words.card is None else words.card.read_text()
    return write_box(words.out, vaes=vaes, lattes=lattes, card=text)


def _denoisers(words: argparse.Namespace) -> list[tuple[str, Path, str]]:
    """Name, run and VAE (empty if not given) of each denoiser."""
    named = [(f"{vae}_latte", run, vae) for vae, run, _ in map(_parts, words.latte)]
    return [*named, *map(_parts, words.generator)]


def _vae(run: Path, about: BoxedVAE) -> PackedVAE:
    """The VAE of a run, at its newest checkpoint."""
    vae = load_vae(run)
    config = describe(
        vae,
        vae_config(run)[0],
        trained_frames=trained_frames(run),
        trained_sizes=trained_sizes(run),
    )
    if prediction_facts(run).predicts is False:  # as after the decoder's fine-tuning
        config = replace(config, predicts=False)
    return PackedVAE(vae=vae, config=config, about=about)


def _latte(run: Path, vae: str, vaes: Mapping[str, PredictiveVAE]) -> PackedLatte:
    """The denoiser of a run, with the one of ``vaes`` that decodes it: ``vae``, if that is given.

    Raises:
        ConfigError: if none has the encoder that made its latents.
    """
    generator = open_generator(run)
    wanted, facts = _rounded_encoder(generator.vae()), generator.facts
    fitting = (n for n in vaes if vae in ("", n) and _rounded_encoder(vaes[n]) == wanted)
    if (found := next(fitting, None)) is None:
        raise ConfigError(
            f"{run}: no VAE of the box{f' called {vae!r}' if vae else ''} made its latents; "
            f"the box has {', '.join(vaes)}"
        )
    shift = generator.sampler.time_shift
    if not facts.sampler and is_run(run):
        shift = read_config(run).get("time_shift")
    return PackedLatte(
        denoiser=generator.denoiser(),
        config=facts.denoiser,
        scale=generator.scale,
        about=BoxedLatte(vae=found, time_shift=shift, continues=facts.history == 1),
        facts=facts,
    )


def _rounded_encoder(vae: PredictiveVAE) -> str:
    """The digest of an encoder in float16, as a box stores it."""
    return encoder_digest(copy.deepcopy(vae.backbone.encoder).half())


def _parts(word: str) -> tuple[str, Path, str]:
    name, _, rest = word.partition("=")
    run, _, label = rest.partition("=")
    return name, Path(run), label


if __name__ == "__main__":
    main()
