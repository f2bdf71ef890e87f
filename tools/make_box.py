"""Make a box of trained runs: python -m tools.make_box OUT --vae NAME=RUN ... [--study FOLDER]

--vae NAME=RUN[=LABEL]      a VAE, of a run of stage predictive, say
--twin OF=RUN[=LABEL]       the one that was not taught to predict, as OF_twin
--start NAME=RUN[=LABEL]    the first VAE before training, for the demo
--baseline NAME=RUN[=LABEL] its PCA, RUN/baseline
--latte VAE=RUN             a Latte on the latents of that VAE, as VAE_latte
--study FOLDER              outcomes of `pvvae study configs/studies/box.yaml`, for the card
--card FILE                 a card of your own, in the place of the one that is made

The study measures a box that is there: make it, run the study, remove the box and make it again
with --study. The networks come out the same, byte for byte.
"""

import argparse
from pathlib import Path

from arch.interface import DenoiserConfig
from pvvae import config as codec
from pvvae.denoiser.latte_latents import latte_scale
from pvvae.pretrained.baseline import FOLDER as BASELINE
from pvvae.pretrained.box import BoxedLatte, BoxedVAE
from pvvae.pretrained.box_writing import PackedLatte, PackedVAE, write_box
from pvvae.pretrained.denoisers import load_denoiser
from pvvae.pretrained.runs import load_vae, trained_frames, vae_config
from pvvae.pretrained.vae_folder import describe
from pvvae.run.folder import read_config
from tools.box_card import Trained, card


def main() -> None:
    """Make it, and say how large it is."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("out", type=Path)
    for option in ("--vae", "--twin", "--start", "--baseline", "--latte"):
        parser.add_argument(option, action="append", default=[], metavar="NAME=RUN")
    parser.add_argument("--study", type=Path)
    parser.add_argument("--card", type=Path)
    words = parser.parse_args()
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
    for name, run, _ in map(_parts, words.latte):
        shift, history = (read_config(run).get(key) for key in ("time_shift", "history"))
        latte = BoxedLatte(vae=name, time_shift=shift, continues=history == 1)
        lattes[f"{name}_latte"] = _latte(run, latte)
        label = f"Latte on {vaes[name].about.label if name in vaes else name}"
        trained.append(Trained(label=label, run=run, network="denoiser"))
    text = card(trained, study=words.study) if words.card is None else words.card.read_text()
    total = write_box(words.out, vaes=vaes, lattes=lattes, card=text)
    print(f"{words.out}: {total / 2**20:.1f} MiB")


def _vae(run: Path, about: BoxedVAE) -> PackedVAE:
    """The VAE of a run, at its newest checkpoint."""
    vae = load_vae(run)
    config = describe(vae, vae_config(run)[0], trained_frames=trained_frames(run))
    return PackedVAE(vae=vae, config=config, about=about)


def _latte(run: Path, about: BoxedLatte) -> PackedLatte:
    """The Latte of a run, at its newest checkpoint."""
    config = codec.decode(DenoiserConfig, read_config(run)["denoiser"], "denoiser")
    return PackedLatte(
        denoiser=load_denoiser(run), config=config, scale=latte_scale(run), about=about
    )


def _parts(word: str) -> tuple[str, Path, str]:
    name, _, rest = word.partition("=")
    run, _, label = rest.partition("=")
    return name, Path(run), label


if __name__ == "__main__":
    main()
