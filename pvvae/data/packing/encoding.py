"""Re-encoding shots at a chosen size with short groups of pictures, for fast seeking."""

import io
from fractions import Fraction
from typing import Any

import av
import numpy as np
from av.video.reformatter import VideoReformatter

from pvvae.data.video.conversion import EXACT, tag_colours
from pvvae.data.video.encoders import REPEATABLE, SLOWEST
from pvvae.data.video.video import Frames


class ShotFile:
    """An H.264 file in memory that grows frame by frame; equal frames make equal bytes."""

    def __init__(self, *, fps: float, group: int, quality: int, fast_decode: bool = False) -> None:
        """Begin a file.

        Args:
            fps: frames a second.
            group: frames from one key frame to the next.
            quality: x264's CRF; smaller is better and larger.
            fast_decode: whether to do without arithmetic coding and the deblocking filter.
        """
        self._file = io.BytesIO()
        self._container = av.open(self._file, "w", format="mp4")
        options = {
            "crf": str(quality),
            "x264-params": f"{REPEATABLE}:keyint={group}:min-keyint={group}",
        }
        if fast_decode:
            options["tune"] = "fastdecode"
        rate = max(Fraction(fps).limit_denominator(1001), SLOWEST)  # 30000/1001 exactly
        self._stream: Any = self._container.add_stream("libx264", rate=rate, options=options)
        self._stream.codec_context.thread_count = 1
        tag_colours(self._stream)
        self._reformatter = VideoReformatter()
        self.frames = 0
        self.height = self.width = 0
        """Rows and columns, even as 4:2:0 wants them: an odd last one is cut off."""

    def add(self, frame: Frames) -> None:
        """Append a frame (H, W, 3)."""
        if not self.frames:
            self.height, self.width = (side // 2 * 2 for side in frame.shape[:2])
            self._stream.height, self._stream.width = self.height, self.width
            self._stream.pix_fmt = "yuv420p"
        pixels = np.ascontiguousarray(frame[: self.height, : self.width])
        picture = av.VideoFrame.from_ndarray(pixels, format="rgb24")
        coded = self._reformatter.reformat(
            picture, format="yuv420p", interpolation=EXACT, threads=1
        )
        self._container.mux(self._stream.encode(coded))
        self.frames += 1

    def close(self) -> bytes:
        """End the file; all of it."""
        self._container.mux(self._stream.encode(None))
        self._container.close()
        return self._file.getvalue()
