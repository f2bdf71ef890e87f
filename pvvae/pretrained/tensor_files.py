"""Reading a weight file that the user names, with one-line errors."""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from torch import Tensor, nn

from arch import interface
from pvvae.errors import ConfigError


class LazyTensors(Mapping[str, Tensor]):
    """Tensors that are read whenever they are asked for, so that they are never all in memory."""

    def __init__(self, readers: Mapping[str, Callable[[], Tensor]]) -> None:
        self.readers = dict(readers)

    def __getitem__(self, name: str) -> Tensor:
        return self.readers[name]()

    def __contains__(self, name: object) -> bool:
        return name in self.readers

    def __iter__(self) -> Iterator[str]:
        return iter(self.readers)

    def __len__(self) -> int:
        return len(self.readers)

    def without_prefix(self, prefix: str) -> "LazyTensors":
        """The same tensors, with ``prefix`` removed from the names that have it."""
        return LazyTensors({k.removeprefix(prefix): read for k, read in self.readers.items()})


def open_tensors(path: Path) -> LazyTensors:
    """Like :func:`read_tensors`, for filling a network without a second copy of its weights."""
    with _mistakes():
        names = list(interface.map_tensors(path))
    file = interface.MappedFile(path)
    tensors = LazyTensors({name: partial(file.tensor, name) for name in names})
    check_finite(tensors, where=str(path))
    return tensors


def inflate(weights: Mapping[str, Tensor], video: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Give every 2D kernel the time axis of its 3D counterpart; the rest stays.

    The kernel becomes the last tap, which meets the present frame, and the others are zero: a clip
    begins as its frames one by one. On an image the taps are summed, so there it is the 2D
    convolution itself. Source: Open-Sora-Plan ("tail initialisation"), Wan.

    So ``cnn`` encodes and decodes images as the image network did, and a clip that stands still as
    that image at all times. The image network's shortcuts must average and copy channels as ours do
    for an image, whose two frames are equal: each cell counts twice where time is merged too. That
    matters at paper size alone, where one average is over 5 of 160 x 8 channels.

    Args:
        weights: an image network's, kernels (O, I, h, w).
        video: the video network's by the same names, kernels (O, I, k, h, w).
    """
    inflated = dict(weights)
    for name, kernel in weights.items():
        if kernel.ndim == 4 and name in video and video[name].ndim == 5:
            inflated[name] = kernel.new_zeros(
                *kernel.shape[:2], video[name].shape[2], *kernel.shape[2:]
            )
            inflated[name][:, :, -1] = kernel
    return inflated


def read_tensors(path: Path) -> dict[str, Tensor]:
    """All tensors of a safetensors file, see :func:`arch.interop.weights.read_tensors`.

    Raises:
        ConfigError: if the file is missing, a pickle (which is never opened), cut short, or holds
            a number that is not finite; the message names the first such tensor.
    """
    with _mistakes():
        return interface.read_tensors(path)


def check_finite(tensors: Mapping[str, Tensor], *, where: str) -> None:
    """Refuse weights that can only make everything after them NaN.

    Raises:
        ConfigError: naming the first tensor at fault.
    """
    with _mistakes():
        interface.check_finite(tensors, where=where)


def fill(network: nn.Module, tensors: Mapping[str, Tensor], *, where: str) -> None:
    """Copy weights into ``network``, all of them or none.

    Plans build their networks on the meta device, where the weights are checked but not copied.

    Raises:
        ConfigError: if they are those of another architecture; the message names the first tensor
            that is missing, of another shape, or without a place.
    """
    with _mistakes():
        interface.check_fits(tensors, network, where=where)
    targets = network.state_dict(keep_vars=True)
    if all(tensor.is_meta for tensor in targets.values()):
        return
    if any(map(_loads_itself, network.modules())):
        network.load_state_dict(tensors)
        return
    for name, target in targets.items():  # load_state_dict would read all tensors at once
        target.detach().copy_(tensors[name])


def _loads_itself(module: nn.Module) -> bool:
    """Whether a plugin's layer does more than copy its weights when they are loaded."""
    methods = ("load_state_dict", "_load_from_state_dict", "set_extra_state")
    hooks = module._load_state_dict_pre_hooks or module._load_state_dict_post_hooks
    return bool(hooks) or any(
        getattr(type(module), m) is not getattr(nn.Module, m) for m in methods
    )


@contextmanager
def _mistakes() -> Iterator[None]:
    """Make a ConfigError of a ValueError: arch knows no users."""
    try:
        yield
    except ValueError as error:
        raise ConfigError(str(error)) from None
