"""``from_pretrained`` and ``save_pretrained`` as in diffusers, with one-line errors."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import torch
from diffusers import ModelMixin
from safetensors import SafetensorError
from torch import Tensor, nn

from arch.plugins import HOME
from pvvae import config as codec
from pvvae.autoencoder import Autoencoder
from pvvae.diffusers.config import KEYS
from pvvae.errors import ConfigError, one_line, shown
from pvvae.pretrained import weight_files
from pvvae.pretrained.exported_code import exported_code, write_code
from pvvae.pretrained.vae_folder import STAMP, hub_errors, is_other_format, read_published_config
from pvvae.pretrained.weight_files import check_finite, fill, placing, untied

HUB = frozenset({"cache_dir", "force_download", "local_files_only", "token"})
"""Arguments of ``from_pretrained`` that control the download."""
LOADING = frozenset(
    {
        "device_map",
        "disable_mmap",
        "dtype",
        "low_cpu_mem_usage",
        "max_memory",
        "offload_folder",
        "offload_state_dict",
        "torch_dtype",
    }
)
"""Arguments of diffusers' ``from_pretrained`` that go on to it (diffusers 0.42)."""
DECLINED = frozenset(
    {
        "flashpack_kwargs",
        "ignore_mismatched_sizes",
        "mirror",
        "parallel_config",
        "provider",
        "provider_options",
        "proxies",
        "quantization_config",
        "sess_options",
        "use_flashpack",
    }
)
"""Unsupported arguments that pipelines always pass. They must be None, False or empty."""


SHARED_OUT = ("auto", "balanced", "balanced_low_0", "sequential")
"""Values of ``device_map`` with which accelerate spreads a model over several devices."""


class CannotLoadError(ConfigError, OSError):
    """A model file is missing or unreadable. It is an OSError, as callers of diffusers expect."""


class PublishedModel(Autoencoder, ModelMixin):  # type: ignore[misc]
    """An autoencoder with ``from_pretrained`` and ``save_pretrained`` as diffusers has them."""

    @classmethod
    def from_pretrained(  # type: ignore[override]
        cls,
        pretrained_model_name_or_path: str | Path,
        *,
        subfolder: str | None = None,
        revision: str | None = None,
        variant: str | None = None,
        use_safetensors: bool | None = None,
        output_loading_info: bool = False,
        plugins: Sequence[str | Path] = (),
        **arguments: Any,
    ) -> Any:
        """Load what :meth:`save_pretrained` wrote, in evaluation mode.

        Args:
            pretrained_model_name_or_path: anything that ``Autoencoder.from_pretrained`` takes.
            subfolder: the subfolder that holds the VAE.
            revision: a branch, tag or commit on the hub.
            variant: the variant of the weights, such as "fp16".
            use_safetensors: must not be False, since only safetensors are read.
            output_loading_info: whether to return, beside the VAE, what diffusers says of the
                loading.
            plugins: Python files that register a custom backbone.
            arguments: as models of diffusers have them: ``torch_dtype`` or ``dtype`` (None is
                float32), ``device_map``, ``cache_dir``, ``local_files_only``, ``token``
                and others; and entries of ``config.json`` to override.

        Raises:
            ConfigError: one line about what is missing, does not fit, or is not offered; where a
                file is at fault it is an OSError too, as diffusers raises it.
        """
        arguments = accepted(arguments)
        if use_safetensors is False:
            raise ConfigError("use_safetensors: weights are safetensors and nothing else")
        device = place(arguments)
        given = pretrained_model_name_or_path
        with file_errors(given):
            options = {"subfolder": subfolder, "revision": revision, "variant": variant}
            codec.load_plugins({"plugins": [str(plugin) for plugin in plugins]})
            found, known = cls._locate(given, **options, **hub_arguments(arguments))
            with exported_code(found) if isinstance(found, Path) else nullcontext():
                vae, info = cls._read(found, variant, known | arguments)
        vae.register_to_config(_name_or_path=str(given), **STAMP)
        vae = vae if device is None else vae.to(device)
        return (vae, info) if output_loading_info else vae

    @classmethod
    def _locate(cls, name: str | Path, **options: Any) -> tuple[Any, dict[str, Any]]:
        """Resolve a name to a folder (or a loaded model) and any entries that its config lacks."""
        # A standalone export replaces this method, and so need not carry these modules.
        from pvvae.pretrained.box import pretrained_path, resolve_vae
        from pvvae.vae.predictor import boxed_facts

        kind, folder = resolve_vae(source := pretrained_path(name, **options))
        if kind == "run" or is_other_format(folder):
            return cls.from_run(source), {}
        return folder, vars(boxed.portable()) if (boxed := boxed_facts(folder)) else {}

    @classmethod
    def _read(cls, found: Any, variant: str | None, arguments: dict[str, Any]) -> tuple[Any, Any]:
        """Load the result of :meth:`_locate`, and return it with diffusers' loading info."""
        dtype = arguments.pop("dtype", None) or arguments.get("torch_dtype") or torch.float32
        is_plain = isinstance(dtype, torch.dtype) and not arguments.get("device_map")
        info: Any = {f"{kind}_keys": [] for kind in ("missing", "unexpected", "mismatched")}
        info["error_msgs"] = []
        if not isinstance(found, Path):
            if is_plain and not arguments.keys() & KEYS:
                return nn.Module.to(found, dtype), info
            with TemporaryDirectory() as folder:
                found.save_pretrained(folder)
                with exported_code(Path(folder)):
                    return cls._read(Path(folder), None, arguments | {"dtype": dtype})
        stored = read_published_config(found, others=True)
        if stored.trained_sizes:  # a bundled model has them outside its config.json
            arguments = {"trained_sizes": codec.encode(stored.trained_sizes)} | arguments
        files_of(found, variant)  # its message is clearer than that of diffusers
        if is_plain and arguments.get("low_cpu_mem_usage") is False:
            # Without accelerate, diffusers would hold the file's weights beside the network's.
            config = {k: v for k, v in cls.load_config(found).items() if k != "auto_map"}
            vae = cls.from_config(config, **{k: v for k, v in arguments.items() if k in KEYS})
            for weight in vae.parameters():
                weight.data = weight.data.to(dtype)
            fill(vae.vae, weight_files.read(found, variant), where=str(found))
            nn.Module.to(vae.eval(), dtype)
        else:
            vae, info = super(Autoencoder, cls).from_pretrained(
                str(found),
                variant=variant,
                use_safetensors=True,
                output_loading_info=True,
                **arguments | {"torch_dtype": dtype},
            )
            check_complete(info, found)
        check_finite(present(vae), where=str(found))
        return vae, info

    def save_pretrained(  # type: ignore[override]
        self,
        save_directory: str | Path,
        is_main_process: bool = True,
        save_function: None = None,
        safe_serialization: bool = True,
        variant: str | None = None,
        max_shard_size: int | str = "10GB",
        push_to_hub: bool = False,
        **hub: Any,
    ) -> None:
        """Write ``config.json`` and the weights: whole, or not at all.

        Args:
            save_directory: the destination, which is created if necessary.
            is_main_process: False writes nothing.
            save_function: has no effect, here as in diffusers.
            safe_serialization: has no effect, since pickles are never written.
            variant: the variant of the weights, such as "fp16"; others beside it stay.
            max_shard_size: the size above which weights are split into files with an index.
            push_to_hub: whether to send them to the Hugging Face hub as well.
            hub: ``repo_id`` (the folder's name unless given), ``token``, ``private``,
                ``commit_message``, ``create_pr``.

        Raises:
            ConfigError: if a weight is not finite, or the disk or the hub refuses.
        """
        if not is_main_process:
            return
        folder = Path(save_directory)
        check_finite(self.state_dict(), where=str(folder))
        save = super(Autoencoder, self).save_pretrained

        def write(place: str, **options: Any) -> None:
            add_hook: Any = self.register_state_dict_post_hook
            with add_hook(lambda _, held, *__: held.update(untied(held))):
                save(place, **options)

        sizes = {"variant": variant, "max_shard_size": max_shard_size}
        with placing(folder, variant=variant) as partial:
            self._write_code(folder)
            if not HOME:
                write_code(folder, self._config.backbone)
            write(str(partial), **sizes)
        if push_to_hub:
            hub.setdefault("repo_id", folder.resolve().name)
            with TemporaryDirectory() as copy, hub_errors(hub["repo_id"]):
                self._write_code(Path(copy))
                write(copy, push_to_hub=True, **sizes, **hub)

    def _write_code(self, folder: Path) -> None:
        """Write the source of pvvae that a saved model needs, as only a standalone export does."""


def accepted(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """The supported arguments of ``from_pretrained``. Unset ones in ``DECLINED`` are dropped.

    Raises:
        ConfigError: for the first that is not known, or asks for what ours cannot do.
    """
    known = {}
    for key, value in arguments.items():
        if key in HUB | LOADING | set(KEYS):
            known[key] = value
        elif key not in DECLINED or value not in (None, False, {}):
            raise ConfigError(
                f"{key}: AutoencoderPV.from_pretrained does not support this "
                "argument; leave it out (docs/using.md says why)"
            )
    return known


def hub_arguments(arguments: dict[str, Any]) -> dict[str, Any]:
    """Remove the download's options from ``arguments``, and return those that are set."""
    hub = {key: arguments.pop(key) for key in HUB & arguments.keys()}
    return {key: value for key, value in hub.items() if value is not None}


@contextmanager
def file_errors(where: str | Path) -> Iterator[None]:
    """Turn errors of loading into one line. Those of libraries get the prefix ``where``.

    Raises:
        CannotLoadError: for a mistake of the user, and what diffusers or torch raise.
    """
    try:
        yield
    except ConfigError as error:
        raise CannotLoadError(str(error)) from None
    except (
        OSError,
        SafetensorError,
        ValueError,
        RuntimeError,
        LookupError,
        TypeError,
        NotImplementedError,
    ) as error:
        line = one_line(" ".join(f"{error}".split()) or type(error).__name__)
        raise CannotLoadError(f"{where}: {line}") from None


def files_of(folder: Path, variant: str | None) -> list[Path]:
    """The files of weights.

    Raises:
        ConfigError: if there are none, in words that callers of diffusers look for, or what is
            there is a pickle.
    """
    if files := weight_files.find(folder, variant):
        return files
    pickle = weight_files.pickle_of(variant)
    if (folder / pickle).is_file():
        weight_files.read(folder, variant)  # says what it is
    try:
        path = weight_files.missing(folder, variant)
        line = f"{path}: no such file"
    except ConfigError as error:
        line = str(error)
    raise ConfigError(f"{line} (Error no file named {pickle} found in directory {folder}, either)")


def place(loading: dict[str, Any]) -> torch.device | None:
    """If accelerate is missing, remove ``device_map`` and return the single device it names.

    Raises:
        ConfigError: where parts are to lie on several devices, and accelerate is missing.
    """
    if find_spec("accelerate") is not None:
        return None
    loading.setdefault("low_cpu_mem_usage", False)  # without accelerate it is not on offer
    device_map = loading.pop("device_map", None)
    if device_map is None:
        return None
    alone = device_map
    if isinstance(device_map, Mapping) and set(device_map) == {""}:
        alone = device_map[""]
    try:
        return torch.device(alone)
    except RuntimeError, TypeError:
        if isinstance(device_map, Mapping) or device_map in SHARED_OUT:
            why = "needs accelerate; one device alone does not"
        else:
            why = f"is no device, nor one of {', '.join(SHARED_OUT)}"
        raise ConfigError(f"device_map: {shown(device_map)} {why}") from None


def check_complete(info: Mapping[str, Any], where: str | Path) -> None:
    """Refuse missing or unexpected weights.

    Weights of the wrong shape have already raised an error in diffusers.

    Args:
        info: the loading info that diffusers returns.
        where: the source of the weights, for the message.

    Raises:
        ConfigError: naming the first weight at fault.
    """
    for kind, words in (
        ("missing_keys", "it lacks {}"),
        ("unexpected_keys", "it has {}, which the network lacks"),
    ):
        if names := sorted(map(str, info.get(kind) or ())):
            fault = words.format(names[0])
            raise ConfigError(f"{where}: weights of another architecture: {fault}")


def present(network: nn.Module) -> dict[str, Tensor]:
    """The network's weights that are in memory, leaving out those offloaded to disk."""
    return {name: weight for name, weight in network.state_dict().items() if not weight.is_meta}
