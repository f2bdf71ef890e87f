"""``pvvae predict``: future frames that a VAE predicts from the first ones."""

import argparse
import sys
import warnings
from pathlib import Path
from typing import TYPE_CHECKING

from arch.ranges import Length, Seed
from launchers.arguments import UNTOUCHED, add_command, add_number, existing_file
from launchers.outputs import add_overwrite, check_ending, check_output
from launchers.tile_options import add_tiles, chosen_tiling
from pvvae.errors import ConfigError, one_line

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from pvvae.autoencoder import Autoencoder
    from pvvae.autoencoder.long_video import Frames
    from pvvae.model import PredictiveVAE

EXAMPLE = """\
example:
  pvvae predict holiday.mp4 predicted.mp4 --run runs/lapped/cpu/vae --observed 9

Shows the beginning of the video on the left, and what the network makes of its first N frames on
the right. The bar above turns from grey to orange when the prediction begins.
"""

OBSERVED, PREDICTED = (128, 128, 128), (255, 140, 0)
"""RGB colours of the bar above the video. They also differ in brightness, for the colour-blind."""


def add(commands: Commands) -> None:
    """Declare the command."""
    predict = add_command(
        commands,
        "predict",
        help="predict the rest of a clip from its first frames",
        more=EXAMPLE,
        run=_predict,
        interrupted=UNTOUCHED,
        made="{out}",
        then=("pvvae reconstruct {video} REBUILT.mp4 --run {run}",),
    )
    predict.add_argument(
        "video",
        type=Path,
        metavar="IN.mp4",
        help="the video whose first frames are shown to the network",
    )
    predict.add_argument("out", type=Path, metavar="OUT.mp4", help="where the result is written")
    predict.add_argument(
        "--run", type=Path, required=True, metavar="RUN", help="folder of a pipeline or a VAE stage"
    )
    add_number(
        predict,
        "--observed",
        Length,
        9,
        "number of frames that the encoder sees before predicting the rest",
    )
    add_number(predict, "--frames", Length, 17, "length of the clip")
    add_number(predict, "--seed", Seed, 0, "seed of a Gaussian pad's noise")
    add_tiles(predict, default="a Transformer's training size where that helps, and else none")
    add_overwrite(predict)


def _predict(arguments: argparse.Namespace) -> int:
    existing_file(arguments.video, "video")
    check_ending(arguments.out, ".mp4", what="an MP4 video")
    check_output(arguments.out, sources=[arguments.video], overwrite=arguments.overwrite)

    from pvvae import distributed
    from pvvae.autoencoder import Autoencoder
    from pvvae.data.video.timeline import read_timeline
    from pvvae.data.video.video import write_video
    from pvvae.evaluate.futures import repeated
    from pvvae.pretrained.scored_runs import scored_vae
    from pvvae.pretrained.vae_source import peer_of

    if peer_of(arguments.run) is not None:
        raise ConfigError(
            f"--run: {arguments.run} is another project's VAE, which was not trained to predict; "
            "name a run of stage predictive, or use `pvvae reconstruct`"
        )
    clip = _first_clip(arguments.video, arguments.frames)
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # unknown statistics of latents do not matter here
        model = Autoencoder.from_run(scored_vae(arguments.run, key="predictor"))
    model.to(distributed.device())
    check_lengths(model.vae, frames=arguments.frames, observed=arguments.observed)
    frame = clip.shape[1], clip.shape[2]
    sizes, seen = model.config.trained_sizes, range(arguments.observed)
    tiling = chosen_tiling(arguments, model.vae, sizes, frame, trial=seen)
    if tiling is None:
        model.disable_tiling()
    else:
        model.enable_tiling(tiling.shape, tiling.overlap)
    predicted = _predicted(model, clip, observed=arguments.observed, seed=arguments.seed)
    pictures = side_by_side(clip, predicted, observed=arguments.observed)
    facts = read_timeline(arguments.video, frames=arguments.frames)
    write_video(
        arguments.out, pictures, fps=float(facts.rate), times=facts.times, aspect=facts.aspect
    )
    if not facts.timed:
        print(facts.untimed(arguments.video))
    for name, other in (
        ("prediction", predicted),
        (f"repeating frame {arguments.observed}", repeated(clip, observed=arguments.observed)),
    ):
        print(f"MSE of {name}: {_error(other, clip, arguments.observed):.6f}")
    print(arguments.out)
    return 0


def _first_clip(video: Path, frames: int) -> Frames:
    from pvvae.autoencoder.long_video import windows
    from pvvae.data.video.video import iterate_video

    clip = next(windows(iterate_video(video, squared=False), frames, frames), None)
    if clip is None:
        raise ConfigError(f"{video}: has no frame that can be read")
    if len(clip) < frames:
        raise ConfigError(f"{video}: has {len(clip)} frames; give --frames {len(clip)} or fewer")
    return clip


def _predicted(model: Autoencoder, clip: Frames, *, observed: int, seed: int) -> Frames:
    """Predict a clip of any size from its first frames, and print any warnings as plain lines."""
    import torch

    from pvvae.autoencoder.long_video import fill
    from pvvae.data.video.pixels import to_pixels, to_uint8

    frames, height, width, _ = clip.shape
    with torch.inference_mode(), warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always", UserWarning)
        x = fill(model.vae, to_pixels(clip[:observed]).to(model.device))
        pixels = model.predict(x, frames, seed=seed).sample
    for warning in caught:
        print(f"pvvae: {one_line(str(warning.message))}", file=sys.stderr)
    predicted: Frames = to_uint8(pixels[..., :height, :width])[0]
    return predicted


def check_lengths(vae: PredictiveVAE, *, frames: int, observed: int) -> None:
    """Check that the VAE can predict a clip of ``frames`` frames from the first ``observed``.

    Raises:
        ConfigError: for a number of frames that is not 1 + n * stride, or nothing left to predict.
    """
    from pvvae.autoencoder.long_video import valid_length

    groups = valid_length(vae, frames, "--frames")
    seen = valid_length(vae, observed, "--observed")
    if seen >= groups:
        most = frames - vae.backbone.stride.time
        raise ConfigError(
            f"--observed: {observed} of {frames} frames leave nothing to predict; "
            + (f"use {most} or fewer" if most > 0 else "use more --frames")
        )


def side_by_side(truth: Frames, predicted: Frames, *, observed: int) -> Frames:
    """Two clips (T, H, W, 3) beside one another, below a bar that says which frames were seen."""
    import numpy as np

    frames, height, width, _ = truth.shape
    gap = max(2, width // 64)
    bar = max(2, height // 24)
    gap, bar = gap + gap % 2, bar + (bar + height) % 2  # even sizes play in every browser
    canvas = np.zeros((frames, bar + height, 2 * width + gap, 3), np.uint8)
    canvas[:, bar:, :width] = truth
    canvas[:, bar:, width + gap :] = predicted
    canvas[:observed, :bar] = OBSERVED
    canvas[observed:, :bar] = PREDICTED
    return canvas


def _error(other: Frames, clip: Frames, observed: int) -> float:
    """Mean squared error, on [0, 1], of the frames that were not observed."""
    from pvvae.autoencoder.long_video import unit
    from pvvae.metrics.pixel_errors import prediction_error

    return float(prediction_error(unit(other), unit(clip), observed))
