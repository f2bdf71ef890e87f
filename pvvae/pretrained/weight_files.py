"""Reading and writing files of weights: single or sharded, and with diffusers' variants."""

import fnmatch
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from shutil import rmtree
from typing import Any
from uuid import uuid4

from torch import Tensor, nn

from arch import interface
from pvvae.config.reading import expected_form, read_object
from pvvae.errors import ConfigError, quoted, said_of
from pvvae.files import apply_umask, is_file, names_in, raise_if_unwritable
from pvvae.outages import waiting

# --- Reading tensors into a network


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

    def without_prefix(self, prefix: str) -> LazyTensors:
        """The same tensors, with ``prefix`` removed from the names that have it."""
        return LazyTensors({k.removeprefix(prefix): read for k, read in self.readers.items()})


@waiting
def open_tensors(path: Path) -> LazyTensors:
    """Like :func:`read_tensors`, for filling a network without a second copy of its weights."""
    is_file(path)  # waits for an outage, which arch would take for a missing file
    with said_of(""):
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
    with said_of(""):
        return interface.read_tensors(path)


def check_finite(tensors: Mapping[str, Tensor], *, where: str) -> None:
    """Refuse weights that contain NaN or infinity.

    Raises:
        ConfigError: naming the first tensor at fault.
    """
    with said_of(""):
        interface.check_finite(tensors, where=where)


def fill(network: nn.Module, tensors: Mapping[str, Tensor], *, where: str) -> None:
    """Copy weights into ``network``, all of them or none.

    Plans build their networks on the meta device, where the weights are checked but not copied.

    Raises:
        ConfigError: if they are those of another architecture; the message names the first tensor
            that is missing, of another shape, or without a place.
    """
    _hide_extra_state(network, stored=tensors)
    targets = network.state_dict(keep_vars=True)
    # A checkpoint holds tied weights under only one of their names.
    stored = {id(target): name for name, target in targets.items() if name in tensors}
    names = {name: stored[id(target)] for name, target in targets.items() if id(target) in stored}
    names |= {name: name for name in tensors}
    tensors = LazyTensors({k: partial(tensors.__getitem__, name) for k, name in names.items()})
    with said_of(""):
        interface.check_fits(tensors, network, where=where)
    if all(tensor.is_meta for tensor in targets.values()):
        return
    if any(map(_loads_itself, network.modules())):
        network.load_state_dict(tensors)
        return
    for name, target in targets.items():  # load_state_dict would read all tensors at once
        target.detach().copy_(tensors[name])


EXTRA_STATE = "_extra_state"
"""The end of the name under which a state dict has what a layer's ``get_extra_state`` returns."""


def _hide_extra_state(network: nn.Module, *, stored: Mapping[str, Tensor]) -> None:
    """Let layers keep their initial extra state, and leave it out of their state dicts.

    No checkpoint holds it, and it need not be a tensor. What ``stored`` has is loaded as usual.
    """
    for name, module in network.named_modules():
        has_some = type(module).get_extra_state is not nn.Module.get_extra_state
        is_stored = f"{name}.{EXTRA_STATE}".lstrip(".") in stored
        if has_some and not is_stored and _without_extra not in module._state_dict_hooks.values():
            layer: Any = module
            layer.register_state_dict_post_hook(_without_extra)
            if type(module).set_extra_state is not nn.Module.set_extra_state:
                layer.register_load_state_dict_pre_hook(_with_own_extra)


def _without_extra(module: nn.Module, state: dict[str, Any], prefix: str, *_: Any) -> None:
    state.pop(prefix + EXTRA_STATE, None)


def _with_own_extra(module: nn.Module, state: dict[str, Any], prefix: str, *_: Any) -> None:
    state.setdefault(prefix + EXTRA_STATE, module.get_extra_state())


def untied(weights: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """The weights as safetensors can write them: contiguous, and with copies of tied ones."""
    seen, separate = set[int](), {}
    for name, weight in weights.items():
        place = weight.untyped_storage().data_ptr()
        separate[name] = (weight.clone() if place in seen else weight).contiguous()
        seen.add(place)
    return separate


def _loads_itself(module: nn.Module) -> bool:
    """Whether a plugin's layer does more than copy its weights when they are loaded."""
    methods = ("load_state_dict", "_load_from_state_dict", "set_extra_state")
    hooks = module._load_state_dict_pre_hooks or module._load_state_dict_post_hooks
    return bool(hooks) or any(
        getattr(type(module), m) is not getattr(nn.Module, m) for m in methods
    )


# --- Files, shards and variants, as diffusers names them

CONFIG = "config.json"
STEM = "diffusion_pytorch_model"
SAFE = ".safetensors"
SHARD = r"-\d{5}-of-\d{5}"


def name_of(variant: str | None) -> str:
    """The file name of unsharded weights."""
    return f"{_stem(variant)}{SAFE}"


def index_of(variant: str | None) -> str:
    """The file that says which shard has which weight."""
    return f"{STEM}{SAFE}.index{'' if variant is None else f'.{variant}'}.json"


def pickle_of(variant: str | None) -> str:
    """The file name that diffusers gives pickled weights, which are never opened here."""
    return f"{_stem(variant)}.bin"


def patterns(variant: str | None) -> list[str]:
    """The file patterns to download from the hub."""
    return [CONFIG, name_of(variant), f"{_stem(variant)}-*{SAFE}", index_of(variant)]


def model_folder(source: str | Path) -> Path:
    """``source``, or the folder of the model whose weights or config it names."""
    path = Path(source) if os.path.exists(source) else Path(os.path.expanduser(source))
    is_part = path.name in (CONFIG, name_of(None)) and path.with_name(CONFIG).is_file()
    return path.parent if is_part or path.name == "model_index.json" else path


def find(folder: Path, variant: str | None) -> list[Path]:
    """The files that hold the weights, if any. An index takes precedence over a single file.

    Raises:
        ConfigError: if an index is damaged, or names what is no safetensors file beside it.
    """
    # diffusers reads some of other names too, so all are looked at.
    indexes = sorted(fnmatch.filter(names_in(folder), f"{STEM}*.json"))
    named = {name: _shards(folder / name) for name in indexes}
    if index_of(variant) in named:
        return [folder / name for name in named[index_of(variant)]]
    alone = folder / name_of(variant)
    return [alone] if is_file(alone) else []


def read(folder: Path, variant: str | None) -> LazyTensors:
    """Open all weights of a model's folder lazily, from a single file or from shards.

    Raises:
        ConfigError: if a file is missing, a pickle, damaged or holds what is not finite.
    """
    weights = LazyTensors({})
    for path in find(folder, variant) or [missing(folder, variant)]:
        weights.readers |= open_tensors(path).readers
    return weights


def missing(folder: Path, variant: str | None) -> Path:
    """The path at which the missing weights were expected, for an error message.

    Raises:
        ConfigError: if there are other variants, naming them.
    """
    path = folder / name_of(variant)
    if others := sorted(_variants(folder)):
        raise ConfigError(f"{path}: no such file; there is {', '.join(others)}: name the variant")
    return path


def remove_others(folder: Path, keep: set[str], *, variant: str | None) -> None:
    """Remove what an earlier save left of a variant's weights, the index before its shards."""
    ours = re.compile(rf"{re.escape(_stem(variant))}({SHARD})?{re.escape(SAFE)}")
    index = index_of(variant)
    for path in sorted(folder.iterdir(), key=lambda path: path.name != index):
        if path.name not in keep and (path.name == index or ours.fullmatch(path.name)):
            path.unlink()


@contextmanager
def placing(folder: Path, *, variant: str | None) -> Iterator[Path]:
    """Yield a temporary folder for a variant's files, and then move them into ``folder``.

    A killed process leaves the old files or the new ones. Only when shards replace shards can it
    leave a folder without an index, which is then refused as having no weights.

    Raises:
        ConfigError: if the disk is full or cannot be written.
    """
    partial = folder / f".{uuid4().hex}.partial"
    try:
        partial.mkdir(parents=True)
        yield partial
        for path in partial.iterdir():
            apply_umask(path)
            with path.open("rb") as file:
                os.fsync(file.fileno())
        _place(partial, folder, variant)
    except Exception as error:
        raise_if_unwritable(error, folder)
        raise
    finally:
        rmtree(partial, ignore_errors=True)


def _place(partial: Path, folder: Path, variant: str | None) -> None:
    index = index_of(variant)
    names = {path.name for path in partial.iterdir()}
    if index in names:
        (folder / index).unlink(missing_ok=True)
    # Weights, then what says how to read them: with its config a new folder is whole.
    for name in sorted(names, key=lambda name: (name == index, name == CONFIG)):
        os.replace(partial / name, folder / name)
    remove_others(folder, names, variant=variant)


def _stem(variant: str | None) -> str:
    return STEM if variant is None else f"{STEM}.{variant}"


def _shards(path: Path) -> list[str]:
    with expected_form(path, json.JSONDecodeError):
        names = sorted(set(read_object(path)["weight_map"].values()))
    for name in names:
        if not isinstance(name, str) or Path(name).name != name or not name.endswith(SAFE):
            raise ConfigError(f"{path}: names {quoted(name)}, which is not a {SAFE} file beside it")
    return names


def _variants(folder: Path) -> set[str]:
    alone = re.compile(rf"{STEM}\.([^.]+){re.escape(SAFE)}")
    sharded = re.compile(rf"{STEM}{re.escape(SAFE)}\.index\.([^.]+)\.json")
    found = [kind.fullmatch(path.name) for path in folder.glob("*") for kind in (alone, sharded)]
    return {match[1] for match in found if match}
