"""Text in a denoiser's training: checking the captions, and measuring whether they are used."""

from collections.abc import Sequence

from pvvae import seeding
from pvvae.data.latent_mirroring import REMEDY
from pvvae.data.mirroring import names_a_side
from pvvae.denoiser.latent_source import SourceCaptions
from pvvae.errors import ConfigError
from pvvae.metrics.intervals import mean_interval
from pvvae.pretrained.text_encoder import TextEncoder
from pvvae.run.progress_bar import say


def check_captions(captions: SourceCaptions) -> None:
    """Raise ConfigError if no training clip has a caption."""
    if not any(captions.train):
        raise ConfigError(
            "text: none of the training clips has a caption; extract the latents again from clips "
            "that have, or set text=null"
        )


def say_captions(captions: SourceCaptions, encoder: TextEncoder) -> None:
    """Count the captions that are missing, cut, unreadable, or made wrong by mirroring."""
    present = [caption for caption in captions.train if caption]
    lines = [encoder.losses(list(dict.fromkeys(present)), what="different captions examined")]
    if empty := len(captions.train) - len(present):
        lines.append(f"{empty:,} of {len(captions.train):,} clips examined have no caption")
    if captions.mirrored and (sided := sum(map(names_a_side, present))):
        lines.append(
            f"{sided:,} of {len(present):,} captions examined say left or right, but clips are "
            f"mirrored; {REMEDY}"
        )
    for line in filter(None, lines):
        say(f"text: {line}")


def shuffled(captions: Sequence[str]) -> list[str | None]:
    """For each clip, another clip's different caption; None if it has none, or all are the same."""
    found: list[str | None] = []
    for index, own in enumerate(captions):
        others = [caption for caption in captions if own and caption not in ("", own)]
        generator = seeding.numpy_generator(0, "shuffled caption", index)
        found.append(others[generator.integers(len(others))] if others else None)
    return found


def text_gain(differences: Sequence[float]) -> dict[str, float]:
    """The mean of each clip's loss with a wrong caption minus that with its own, and its 95%
    interval over clips. It is 0 for a denoiser that ignores text."""
    if not differences:
        return {}
    values = {"text_gain": sum(differences) / len(differences)}
    if (interval := mean_interval(differences, seed=0)) is not None:
        values |= {"text_gain_low": interval[0], "text_gain_high": interval[1]}
    return values
