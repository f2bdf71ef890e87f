"""The tiles that a Transformer needs on frames that are larger than its training crops.

Its attention has never met such distances or so many tokens, and it loses several dB.
"""

from arch.interface import Backbone
from pvvae.autoencoder.tiling import Tiling, size_in_words
from pvvae.pretrained.stored_facts import Sizes


def trained_tiling(
    backbone: Backbone, sizes: Sizes, frame: tuple[int, int] | None, *, overlap: int | None = None
) -> Tiling | None:
    """Tiles of the training size that covers most of a frame.

    Args:
        backbone: the network.
        sizes: heights and widths of its training crops.
        frame: height and width of the frames; None asks for the largest tiles.
        overlap: in pixels, limited to half a tile. The default is a quarter of a tile.

    Returns:
        None if the network does not attend globally, its training sizes are unknown, or the frame
        fits into one of them.
    """
    if not (backbone.attends_globally and sizes):
        return None
    if frame is not None and any(frame[0] <= h and frame[1] <= w for h, w in sizes):
        return None
    best, most = sizes[0], 0
    for h, w in sizes:  # torch.compile cannot trace max() with a key
        covered = h * w if frame is None else min(h, frame[0]) * min(w, frame[1])
        if covered > most:
            best, most = (h, w), covered
    stride = backbone.stride.space
    # Weights may come from a network with another stride, whose crops are not whole cells here.
    shape = [max(side // stride, 1) * stride for side in best]
    half = min(shape) // 2 // stride * stride
    if overlap is None:
        overlap = max(min(shape) // 4 // stride, 1) * stride
    return Tiling.of(shape, min(overlap, half), stride=stride)


def size_warning(
    backbone: Backbone, sizes: Sizes, frame: tuple[int, int], *, remedy: str
) -> str | None:
    """The warning for a Transformer that is given whole frames larger than its training crops."""
    if not backbone.needs_tiles or (tiling := trained_tiling(backbone, sizes, frame)) is None:
        return None
    return (
        f"frames of {size_in_words(frame)} exceed this Transformer's training crops of "
        f"{size_in_words(tiling.shape)}, which can cost several dB; {remedy}"
    )


def unknown_size(*, remedy: str) -> str:
    """The warning for a Transformer whose export does not record its training sizes."""
    return (
        "this Transformer does not record the size of its training crops (exports do since pvvae "
        f"0.6.0), and larger frames can cost several dB; export its run again, or {remedy}"
    )
