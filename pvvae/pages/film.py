"""Clips in a page: embedded videos and images, and players that one slider moves together.

A player holds each clip as one picture of all its frames. The style sheet shows the frame that
``player.js`` selects. An output's input and their difference lie over it, hidden until requested.
"""

import base64
import io
from collections.abc import Sequence
from dataclasses import dataclass
from html import escape
from typing import Any

import av
import numpy as np
import torch
from av.video.reformatter import VideoReformatter
from PIL import Image

from pvvae.data.video.conversion import coded_frame, tag_colours
from pvvae.data.video.encoders import CRF, REPEATABLE
from pvvae.data.video.video import Frames
from pvvae.metrics.pixel_errors import counted_means, flat_frames, trivial_frames

# --- Embedded videos and images

FPS = 8
"""The playback frame rate, which is Latte's and that of the samples saved during training."""
SIDE = 192
"""Ours: height in pixels that clips are shown at; 64 times 3, sharp on a screen and small."""
STRIP_SIDE = 128
"""Ours: largest height of a still, which the page shows at about 100."""
PRESET = "veryfast"
"""x264's preset. It halves the default's time; toy scenes are 2% larger and lose 0.5 of 42 dB."""
BAR, GAP = 8, 6
"""Ours: height of the coloured bar and space between clips, in pixels of the video."""
OBSERVED, PREDICTED = (100, 116, 139), (245, 158, 11)
"""Colours of frames the encoder saw and of those it did not: slate and amber of the page's CSS."""


def enlarged(clip: Frames) -> Frames:
    """Resize a clip (T, H, W, 3) to a height near ``SIDE`` by repeating or skipping pixels."""
    factor = max(1, SIDE // clip.shape[1])
    fewer = -(-clip.shape[1] // (2 * SIDE))
    return clip[:, ::fewer, ::fewer].repeat(factor, axis=1).repeat(factor, axis=2)


def with_bar(clip: Frames, *, observed: int) -> Frames:
    """A bar above each frame that changes its colour where the observed frames end."""
    bar = np.empty((clip.shape[0], BAR, *clip.shape[2:]), np.uint8)
    bar[:observed], bar[observed:] = OBSERVED, PREDICTED
    return np.concatenate([bar, clip], axis=1)


def beside(clips: Sequence[Frames]) -> Frames:
    """Clips of one shape in a row, a white gap between them."""
    gap = np.full((*clips[0].shape[:2], GAP, 3), 255, np.uint8)
    parts = [part for clip in clips for part in (gap, clip)][1:]
    return np.concatenate(parts, axis=2)


def video_uri(frames: Frames) -> str:
    """H.264 as a data URI: frames (T, H, W, 3), uint8, of even height and width.

    Equal frames make equal bytes, so that pages of equal runs are equal.
    """
    file = io.BytesIO()
    with av.open(file, "w", format="mp4") as container:
        options = {"preset": PRESET, "crf": str(CRF), "x264-params": REPEATABLE}
        stream: Any = container.add_stream("libx264", rate=FPS, options=options)
        stream.codec_context.thread_count = 1
        stream.cctx.height, stream.cctx.width, stream.cctx.pix_fmt = *frames.shape[1:3], "yuv420p"
        tag_colours(stream)
        reformatter = VideoReformatter()
        for frame in frames:
            container.mux(stream.encode(coded_frame(frame, stream, reformatter)))
        container.mux(stream.encode(None))
    return _uri("video/mp4", file.getvalue())


def video(frames: Frames, *, title: str = "") -> str:
    """An element that plays a clip (T, H, W, 3) in a loop."""
    height, width = frames.shape[1:3]
    named = title and f'title="{escape(title)}" '
    return (
        f'<video src="{video_uri(frames)}" width="{width}" height="{height}" {named}'
        "autoplay loop muted playsinline></video>"
    )


SHEET_SIDE = 256
"""The largest height of a clip in the player; taller clips are subsampled. Ours."""
WEBP_SIDE = 16383
"""The maximum height of a WebP image, in pixels."""


def is_exact(frames: int, height: int, width: int) -> bool:
    """Whether a clip is small enough to be embedded without loss. Ours: about 400 kB."""
    return frames * height * width <= 17 * 128**2 and height <= SHEET_SIDE


def sheet_uri(clip: Frames, *, lossless: bool = False) -> str:
    """All frames of a clip (T, H, W, 3) below one another, as a WebP data URI.

    A page shows one of them at a time, so that any number of clips is exactly in step.
    """
    frames, height = clip.shape[:2]
    fewer = max(-(-height // SHEET_SIDE), -(-frames * height // WEBP_SIDE))
    thinned = clip[:, ::fewer, ::fewer]
    file = io.BytesIO()
    Image.fromarray(np.concatenate(list(thinned))).save(file, "WEBP", quality=90, lossless=lossless)
    return _uri("image/webp", file.getvalue())


def difference(clip: Frames, truth: Frames, *, times: int) -> Frames:
    """The absolute difference of two clips in each channel, amplified by the factor ``times``."""
    apart = np.abs(clip.astype(np.int16) - truth)
    strong: Frames = (apart * times).clip(max=255).astype(np.uint8)
    return strong


def picture_uri(frame: Frames) -> str:
    """PNG as a data URI: one frame (H, W, 3), uint8."""
    fewer = -(-frame.shape[0] // STRIP_SIDE)
    file = io.BytesIO()
    Image.fromarray(np.ascontiguousarray(frame[::fewer, ::fewer])).save(file, "PNG", optimize=True)
    return _uri("image/png", file.getvalue())


def strip_frames(frames: int, *, observed: int, shown: int = 6) -> list[int]:
    """Frames of a film strip: the first and last observed one, then evenly to the end.

    Six are ours: a row of them is as wide as the page.
    """
    start = [0] if observed == 1 else [0, observed - 1]
    rest = np.linspace(observed, frames - 1, max(shown - len(start), 1)).round().astype(int)
    return list(dict.fromkeys([*start, *rest.tolist()]))


def clip_psnr(clip: Frames, target: Frames) -> float:
    """Mean PSNR in dB over the frames of two uint8 clips; 100 at most, as in the evaluation."""
    return float(_psnrs(clip, target).mean())


def psnr_caption(clip: Frames, target: Frames) -> str:
    """A clip's PSNR in words, without the flat or exact frames that would inflate it."""
    each = torch.from_numpy(_psnrs(clip, target))
    return f"{counted_means([each], [trivial_frames(each, flat_frames(target))])[0]:z.1f} dB"


def _psnrs(clip: Frames, target: Frames) -> np.ndarray:
    error = ((clip.astype(np.float64) - target) / 255.0) ** 2
    each = error.mean(axis=(1, 2, 3)).clip(min=1e-10)
    return np.asarray(-10.0 * np.log10(each))


def _uri(kind: str, content: bytes) -> str:
    return f"data:{kind};base64,{base64.b64encode(content).decode()}"


# --- Players

AMPLIFIED = 4
"""The gain on differences. Ours: an error of 16 of 255 levels is obvious, and 64 saturates."""
NARROWEST = 192
"""Ours: pixels that a clip has on a page, at least, where there is room. One that has fewer is
enlarged so that its own pixels are seen."""
WIDEST = 512
"""The widest clip, in pixels, that is also shown at real size. Ours: two fit on a page."""


@dataclass(frozen=True, kw_only=True)
class Screen:
    """One clip in a player, with its heading and description."""

    head: str
    """HTML that stands above it."""
    words: str
    """Its description for screen readers."""
    clip: Frames
    group: str = ""
    """The name of the group of runs that made it; empty for an input."""


Square = tuple[int, int, int]
"""The top, the left and the side of a square, in pixels."""


def player(
    key: str,
    truth: Screen | None,
    made: Sequence[Screen],
    *,
    observed: int | None,
    stills: Sequence[int],
    zoom: Square | None = None,
) -> str:
    """The HTML of a player: an input beside its outputs, and a row of stills for each.

    Args:
        key: an identifier that is unique within the page.
        truth: the input; samples have none.
        made: the networks' outputs, each with the input's shape.
        observed: frames that the encoder saw; None means all.
        stills: numbers of frames to show without playing.
        zoom: a square that also plays enlarged, below each clip.
    """
    shown = [*filter(None, [truth]), *made]
    frames, screens, rules = len(first := shown[0].clip), [], []
    lossless = zoom is not None and is_exact(*first.shape[:3])  # compression would be enlarged too
    for i, screen in enumerate(shown):
        name, layers = f"{key}-{i}", ""
        rules.append(_rule(name, screen.clip, lossless=lossless))
        if i and truth:
            rules.append(_rule(f"{name}d", difference(screen.clip, first, times=AMPLIFIED)))
            layers = f'<i class="film input {key}-0"></i><i class="film apart {name}d"></i>'
        screens.append(_screen(screen, name, layers, zoomed=zoom is not None))
    rows = "".join(_row(screen, f"{key}-{i}", stills, observed) for i, screen in enumerate(shown))
    edge = 100 * (observed or frames) / frames
    sizes = f"{_shape(first)};--edge:{edge:.4g}%"
    sizes += ";--top:{};--left:{};--side:{}".format(*zoom) if zoom else ""
    # Crops play on a page whose first clips are reconstructions, so its bar says no "predicted".
    seen = "" if observed is None or zoom else f' data-observed="{observed}"'
    line = "" if observed is None else '<div class="when" aria-hidden="true"></div>'
    strip = f'<div class="stills">{_numbers(stills, observed)}{rows}</div>' if stills else ""
    return (
        f'<div class="player" data-frames="{frames}"{seen} style="{sizes}">'
        f"<style>{''.join(rules)}</style>{line}"
        f'<div class="screens">{"".join(screens)}</div>{strip}</div>'
    )


def alone(key: str, clip: Frames, *, words: str) -> str:
    """A player for one clip, in step with the others; ``key`` must be unique within the page."""
    return (
        f'<div class="player" data-frames="{len(clip)}" style="{_shape(clip)}">'
        f'<style>{_rule(key, clip)}</style><div class="film large {key}" role="img" '
        f'aria-label="{escape(words)}"></div></div>'
    )


def _shape(clip: Frames) -> str:
    """Frames, width and height for the style sheet, and how pixels are enlarged."""
    frames, height, width = clip.shape[:3]
    sampling = "pixelated" if width < NARROWEST else "auto"
    return f"--n:{frames};--w:{width};--h:{height};--sampling:{sampling}"


def _rule(name: str, clip: Frames, *, lossless: bool = False) -> str:
    return f".{name}{{background-image:url({sheet_uri(clip, lossless=lossless)})}}"


def _screen(screen: Screen, name: str, layers: str, *, zoomed: bool) -> str:
    fits = screen.clip.shape[2] <= WIDEST
    real = f'<i class="film real {name}" title="real size"></i>' if fits else ""
    zoom = f'<div class="zoom"><div class="film {name}">{layers}</div></div>'
    return (
        f'<div class="screen" data-run="{escape(screen.group)}">'
        f'<div class="head">{screen.head}</div>'
        f'<div class="sizes"><div class="film large {name}" role="img" '
        f'aria-label="{escape(screen.words)}">{layers}</div>{zoom if zoomed else real}</div></div>'
    )


def _numbers(stills: Sequence[int], observed: int | None) -> str:
    cells = "".join(
        f'<span class="{_side(i, observed)}"><b>{_side(i, observed)}</b> {i + 1}</span>'
        for i in stills
    )
    return f'<div class="still-row numbers"><span></span>{cells}</div>'


def _row(screen: Screen, name: str, stills: Sequence[int], observed: int | None) -> str:
    cells = "".join(
        f'<i class="film still {_side(i, observed) if screen.group else "neutral"} {name}" '
        f'style="--frame:{i}"></i>'
        for i in stills
    )
    return (
        f'<div class="still-row" data-run="{escape(screen.group)}" role="img" '
        f'aria-label="{escape(screen.words)}, frame by frame">'
        f"<span>{escape(screen.group) or 'input'}</span>{cells}</div>"
    )


def _side(frame: int, observed: int | None) -> str:
    return "observed" if observed is None or frame < observed else "predicted"


def controls() -> str:
    """The bar that moves all clips of a page; hidden where no script runs."""
    return (
        '<div id="controls" role="group" aria-label="All clips" hidden>'
        '<button id="play" type="button">Pause</button>'
        '<label class="grow"><span id="where">frame 1</span>'
        '<input id="frame" type="range" min="0" max="0" value="0"></label>'
        '<label>show <select id="view"><option value="plain">the clips</option>'
        f'<option value="apart">difference from the input, × {AMPLIFIED}</option>'
        '<option value="wipe">input left, output right</option></select></label>'
        '<label id="between" hidden>divided at '
        '<input id="wipe" type="range" min="0" max="100" value="50"></label>'
        '<label><input id="real" type="checkbox"> also at real size</label></div>'
    )
