"""The entry point of a standalone export, which diffusers runs under ``trust_remote_code=True``.

diffusers copies only this file. It therefore imports the network from the model's folder ``code``.
"""

import importlib
import importlib.util
import json
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from types import ModuleType
from typing import Any

from diffusers import ModelMixin

ENTRY, CODE, COPY = "modeling_pvvae", "code", "code_copy"
AUTO_MAP = {"AutoModel": f"{ENTRY}.AutoencoderPV"}
HUB_OPTIONS = ("revision", "cache_dir", "force_download", "local_files_only", "token")


class AutoencoderPV(ModelMixin):  # type: ignore[misc]
    """Stands in for the model's class, which can be imported only once its folder is known."""

    @staticmethod
    def from_pretrained(name: str | Path, **options: Any) -> Any:
        """Load the VAE in a folder or a hub repository, with the usual arguments of diffusers."""
        return _class_in(_source_files(_folder(name, options))).from_pretrained(name, **options)


def _folder(name: str | Path, options: dict[str, Any]) -> Path:
    below = options.get("subfolder") or ""
    if not Path(name).is_dir():
        from huggingface_hub import snapshot_download

        hub = {key: options[key] for key in HUB_OPTIONS if options.get(key) is not None}
        name = snapshot_download(str(name), allow_patterns=f"{below}/*".lstrip("/"), **hub)
    return Path(name, below).absolute()


def _source_files(folder: Path) -> dict[str, bytes]:
    """The files that every saved model needs. They stay in memory, as the folder may be deleted."""
    about = folder / CODE / "package.json"
    for name in json.loads(about.read_bytes())["needs"]:
        if importlib.util.find_spec(name) is None:
            raise ImportError(f"{name} is missing; run `pip install -r {folder}/requirements.txt`")
    paths = [about, *(folder / CODE).rglob("*.py"), folder / f"{ENTRY}.py"]
    paths += [*folder.glob("requirements.txt"), *filter(Path.is_file, (folder / COPY).rglob("*"))]
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


def _write(files: dict[str, bytes], folder: Path) -> None:
    for name, content in files.items():
        if not (path := folder / name).is_file() or path.read_bytes() != content:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


def _class_in(files: dict[str, bytes]) -> Any:
    """Import the code once, from a temporary copy, and return the model's class."""
    # The package is named after its content, so exports of different releases do not clash.
    about = json.loads(files[f"{CODE}/package.json"])
    name = about["name"]
    if name not in sys.modules:
        copy: Any = TemporaryDirectory(prefix=name)
        _write(files, Path(copy.name))
        spec: Any = importlib.util.spec_from_file_location(name, f"{copy.name}/{CODE}/__init__.py")
        sys.modules[name] = importlib.util.module_from_spec(spec)
        vars(sys.modules[name])["temporary_copy"] = copy
    package: Any = sys.modules[name]
    if not hasattr(package, "AutoencoderPV"):
        modules = [importlib.import_module(f"{name}.{module}") for module in about["modules"]]
        folder = Path(package.temporary_copy.name, COPY)
        if copy := importlib.import_module(f"{name}.arch.plugins").copy_in(folder):
            for _, file in sorted(copy.plugins.items()):
                importlib.import_module(f"{name}.arch.registry").load_plugin(folder / file)
        package.AutoencoderPV = _subclass(modules[0].AutoencoderPV, files)
    # A pipeline that is given a VAE looks for these two names in the module of its class.
    alias = sys.modules.setdefault(ENTRY, ModuleType(ENTRY))
    vars(alias).update(AutoencoderPV=AutoencoderPV, ModelMixin=ModelMixin)
    return package.AutoencoderPV


def _unpickled(files: dict[str, bytes]) -> Any:
    return object.__new__(_class_in(files))


def _subclass(base: Any, files: dict[str, bytes]) -> Any:
    class AutoencoderPV(base):  # type: ignore[misc]
        """A subclass of pvvae's model that carries its source code into folders and pickles."""

        __module__ = ENTRY  # a saved pipeline loads the file of this name from its VAE's folder

        @classmethod
        def _locate(cls, name: str | Path, **options: Any) -> tuple[Path, dict[str, Any]]:
            return _folder(name, options), {}

        def _write_code(self, folder: Path) -> None:
            self.register_to_config(auto_map=AUTO_MAP)
            _write(files, folder)

        def __reduce__(self) -> tuple[Any, ...]:
            return _unpickled, (files,), self.__getstate__()

    return AutoencoderPV
