"""A frozen text encoder, loaded through ``transformers``, which is imported only then."""

import importlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Annotated, Any

import torch
import torch.nn.functional as F
from safetensors import SafetensorError
from torch import Tensor

from arch.interface import Text, import_torchvision
from arch.offline import cache_first, hub_follows_offline, is_offline
from arch.ranges import Range
from pvvae.config import check_ranges
from pvvae.errors import ConfigError, quoted, shown
from pvvae.files import apply_umask
from pvvae.pretrained import hub_cache
from pvvae.run.progress import say

ENCODER, TOKENIZER = "text_encoder", "tokenizer"
"""Their folders in a pipeline, as in diffusers."""
SIZES = {
    "google/flan-t5-small": (512, 35_332_800),
    "google/flan-t5-base": (768, 109_628_544),
    "google/flan-t5-xxl": (4096, 4_762_310_656),
}
"""Channels and parameters of the encoders that our configs name, so that plans need no download."""
DOWNLOADS = {
    "google/flan-t5-small": "0.3 GB",
    "google/flan-t5-base": "1 GB",
    "google/flan-t5-xxl": "20 to 30 GB",
}
"""The download size of each encoder, in float32. XXL's 19 GB lie in shards of up to 10 GB."""
CACHED_VALUES = 2**26
"""Values of encoded captions that a CPU keeps. Ours: 256 MB."""
CHARACTERS_PER_TOKEN = 100
"""A caption is cut to this many characters a token before it is tokenized, which is slow."""


@dataclass(frozen=True, kw_only=True)
class TextConfig:
    """The frozen encoder of the captions."""

    model: str = "google/flan-t5-xxl"
    """Hub name or folder of a text encoder that ``transformers`` loads from safetensors. The
    default is a T5-XXL, as in Latte's text model; google/flan-t5-small suits a CPU."""
    tokens: Annotated[int, Range(2, 4096)] = 120
    """Maximum caption length in tokens; longer captions are truncated. Latte's text model uses
    120."""

    def __post_init__(self) -> None:
        check_ranges(self)


def encoder_size(model: str) -> tuple[int, int]:
    """Channels and parameters of an encoder, without reading its weights.

    Raises:
        ConfigError: if it is not available, or is no text encoder.
    """
    if model in SIZES:
        return SIZES[model]
    with _loading(model) as library, torch.device("meta"):
        config = cache_first(lambda: library.AutoConfig.from_pretrained(model, **_source()))
        network = _auto_class(library, config).from_config(config)
    return config.hidden_size, sum(parameter.numel() for parameter in network.parameters())


def fetch_encoder(model: str, *, download: bool) -> None:
    """Put an encoder into the cache for nodes that are offline, and try its config and tokenizer.

    Without ``download``, a line says what would be fetched.

    Raises:
        ConfigError: if it cannot be downloaded, or is no text encoder.
    """
    with _loading(model, quiet=False):
        if not (download or is_offline() or hub_cache.cached_copy(model, decoder=False)):
            size = DOWNLOADS.get(model, "its weights")
            say(f"text.model: {model} needs a download of {size} to {hub_cache.cache_folder()}")
            return
    weights, words = _folders(model)
    with _loading(model) as library:
        _auto_class(library, library.AutoConfig.from_pretrained(weights, **_source()))
        _tokenizer(library, words)


class TextEncoder:
    """A frozen text encoder. Not a module, so the engine cannot shard, cast, train or save it."""

    def __init__(self, network: Any, tokenizer: Any, *, tokens: int) -> None:
        """Wrap a model of ``transformers`` and its tokenizer; captions are cut after ``tokens``."""
        self.network, self.tokenizer = network, tokenizer
        self.tokens = min(tokens, tokenizer.model_max_length)
        self.channels: int = network.config.hidden_size
        kept = max(1, CACHED_VALUES // (self.tokens * self.channels))
        self._alone = lru_cache(kept)(self._encode_alone)

    @classmethod
    def open(cls, config: TextConfig, *, device: torch.device | None = None) -> TextEncoder:
        """Load it on ``device``, or as it is stored. ``model`` may also be a pipeline's folder.

        On a GPU it computes in bfloat16: T5 overflows in float16.

        Raises:
            ConfigError: if it is not available, is no text encoder, or lacks weights.
        """
        model, words = _folders(config.model)
        on_gpu = device is not None and device.type == "cuda"
        # As they are stored, weights stay mapped from their files, which a node's processes share.
        dtype: Any = "auto" if device is None or on_gpu else torch.float32
        with (
            _loading(config.model) as library,
            hub_cache.without_decoder(Path(model)) as weights,
            torch.random.fork_rng(devices=[]),
        ):
            settings = library.AutoConfig.from_pretrained(model, **_source())
            network, report = _auto_class(library, settings).from_pretrained(
                weights, dtype=dtype, use_safetensors=True, output_loading_info=True, **_source()
            )
            if missing := [key for key in report["missing_keys"] if not key.startswith("pooler.")]:
                raise ValueError(f"its weights lack {min(missing)}")
            tokenizer = _tokenizer(library, words)
        network = network.eval().requires_grad_(False)
        for weight in network.parameters() if on_gpu else ():
            weight.data = weight.data.to(device, torch.bfloat16)
        return cls(network.to(device or "cpu"), tokenizer, tokens=config.tokens)

    def save(self, folder: Path) -> dict[str, list[str]]:
        """Write it into a pipeline's folder, and return the entries for that pipeline's index."""
        parts = {ENCODER: self.network, TOKENIZER: self.tokenizer}
        for name, part in parts.items():
            part.save_pretrained(folder / name)
            apply_umask(folder / name)
        return {name: ["transformers", type(part).__name__] for name, part in parts.items()}

    def __call__(self, captions: Sequence[str], *, device: torch.device) -> Text:
        """Embed captions in float32, always padded to ``tokens`` so that the batch has no effect.

        Raises:
            ConfigError: if the encoder overflows.
        """
        ids = [self._ids(caption) for caption in captions]
        if device.type == "cpu":  # where the encoder would take longer than a small denoiser
            tokens = torch.stack([self._alone(one) for one in ids])
        else:
            tokens = self._encode(ids, length=self.tokens, device=device)
        if self.network.dtype == torch.float16 and not tokens.isfinite().all():
            raise ConfigError("text: the encoder overflows in float16; load it in bfloat16")
        return Text(tokens, torch.tensor([len(one) for one in ids], device=device))

    def losses(self, captions: Sequence[str], *, what: str) -> str:
        """In words, how many captions are cut or have unknown characters; empty if none."""
        cut, unknown = [], []
        for caption in captions:
            ids = self._tokenized(caption)
            if len(ids) > self.tokens:
                cut.append(caption)
            if self.tokenizer.unk_token_id in ids[: self.tokens]:
                unknown.append(caption)
        found = []
        if cut:
            found.append(f"{len(cut):,} are cut to {self.tokens} tokens (text.tokens)")
        if unknown:
            found.append(
                f"{len(unknown):,} have characters that the encoder does not know and ignores, "
                f"such as {quoted(unknown[0])}; a multilingual text.model reads them"
            )
        return f"of {len(captions):,} {what}, {', and '.join(found)}" if found else ""

    def _tokenized(self, caption: str, **options: Any) -> list[int]:
        text = " ".join(caption.split())[: CHARACTERS_PER_TOKEN * self.tokens]
        if not text:
            return []
        # A caption that spells a special token, such as [SEP], must not act as one.
        found = self.tokenizer(text, split_special_tokens=True, verbose=False, **options)
        return list(found.input_ids)

    def _ids(self, caption: str) -> tuple[int, ...]:
        return tuple(self._tokenized(caption, truncation=True, max_length=self.tokens))

    def _encode_alone(self, ids: tuple[int, ...]) -> Tensor:
        found = self._encode([ids], length=max(len(ids), 1), device=torch.device("cpu"))[0]
        return F.pad(found, (0, 0, 0, self.tokens - len(found)))

    @torch.no_grad()
    def _encode(self, ids: Sequence[Sequence[int]], *, length: int, device: torch.device) -> Tensor:
        padded = torch.tensor([[*one, *[0] * (length - len(one))] for one in ids])
        # An empty caption sees one token of padding, whose output is never used.
        seen = torch.arange(length) < torch.tensor([max(len(one), 1) for one in ids])[:, None]
        found = self.network(input_ids=padded.to(device), attention_mask=seen.long().to(device))
        tokens: Tensor = found.last_hidden_state.float()
        return tokens


def _folders(model: str) -> tuple[str, str]:
    """The local folders of the network and the tokenizer. Given a name, both would ask the hub."""
    with _loading(model, quiet=False):
        folder = hub_cache.fetch(model, decoder=False)
    if (folder / TOKENIZER).is_dir() and (folder / ENCODER).is_dir():
        return str(folder / ENCODER), str(folder / TOKENIZER)
    return str(folder), str(folder)


def _tokenizer(library: Any, folder: str) -> Any:
    with hub_follows_offline(always=True):
        tokenizer = library.AutoTokenizer.from_pretrained(folder, **_source())
    if (
        set(tokenizer("a video", add_special_tokens=False).input_ids) <= {tokenizer.unk_token_id}
        or len(tokenizer) <= len(tokenizer.all_special_ids) + 1
    ):
        raise ValueError("the files of its tokenizer are missing")
    return tokenizer


def _source() -> dict[str, bool]:
    return {"local_files_only": is_offline(), "trust_remote_code": False}


def _auto_class(library: Any, config: Any) -> Any:
    """The class that loads only the encoder of a model like T5, or all of a plain one."""
    if not all(
        isinstance(getattr(config, key, None), int) for key in ("hidden_size", "vocab_size")
    ):
        raise ValueError(f"{config.model_type} is not a model of text alone")
    if type(config) in library.MODEL_FOR_TEXT_ENCODING_MAPPING:
        return library.AutoModelForTextEncoding
    if config.is_encoder_decoder:
        raise ValueError(f"the encoder of {config.model_type} cannot be loaded alone")
    return library.AutoModel


@contextmanager
def _loading(model: str, *, quiet: bool = True) -> Iterator[Any]:
    """Yield ``transformers``, without progress bars if ``quiet``, and shorten errors to a line."""
    try:
        import_torchvision()
        library = importlib.import_module("transformers")
    except ImportError:
        raise ConfigError("text: needs transformers; install pvvae[features]") from None
    logging = library.utils.logging
    level, bars = logging.get_verbosity(), logging.is_progress_bar_enabled()
    logging.set_verbosity_error()
    if quiet:
        logging.disable_progress_bar()
    try:
        with hub_follows_offline():
            yield library
    except ConfigError:
        raise
    except (OSError, ValueError, RuntimeError, SafetensorError) as error:
        offline = ", or unset PVVAE_OFFLINE" if is_offline() else ""
        raise ConfigError(
            f"text.model: {model} cannot be loaded ({shown(' '.join(str(error).split()), 200)}); "
            f"give the hub name or folder of a model like google/flan-t5-small{offline}"
        ) from None
    finally:
        logging.set_verbosity(level)
        if bars:
            logging.enable_progress_bar()
