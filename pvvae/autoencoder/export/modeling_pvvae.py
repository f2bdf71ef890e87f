"""The entry point of a standalone export, which diffusers runs under ``trust_remote_code=True``.

diffusers copies only this file. It therefore imports the network from the model's folder ``code``.
"""

import importlib
import importlib.util
import json
import shutil
import sys
from functools import cache
from pathlib import Path
from typing import Any

ENTRY, CODE = "modeling_pvvae", "code"
AUTO_MAP = {"AutoModel": f"{ENTRY}.AutoencoderPV"}
HUB_OPTIONS = ("revision", "cache_dir", "force_download", "local_files_only", "token")


class AutoencoderPV:
    """Stands in for the model's class, which can be imported only once its folder is known."""

    @staticmethod
    def from_pretrained(name: str | Path, **options: Any) -> Any:
        """Load the VAE in a folder or a hub repository, with the usual arguments of diffusers."""
        return _model_class(_folder(name, options)).from_pretrained(name, **options)


def _folder(name: str | Path, options: dict[str, Any]) -> Path:
    below = options.get("subfolder") or ""
    if not Path(name).is_dir():
        from huggingface_hub import snapshot_download

        hub = {key: options[key] for key in HUB_OPTIONS if options.get(key) is not None}
        name = snapshot_download(str(name), allow_patterns=f"{below}/*".lstrip("/"), **hub)
    return Path(name, below).absolute()


@cache
def _model_class(folder: Path) -> Any:
    # The package is named after its content, so exports of different releases do not clash.
    about = json.loads((folder / CODE / "package.json").read_text(encoding="utf-8"))
    package = about["name"]
    if missing := [name for name in about["needs"] if importlib.util.find_spec(name) is None]:
        raise ImportError(
            f"{missing[0]} is missing; run `pip install -r {folder}/requirements.txt`"
        )
    if package not in sys.modules:
        spec: Any = importlib.util.spec_from_file_location(package, folder / CODE / "__init__.py")
        sys.modules[package] = importlib.util.module_from_spec(spec)
    modules = [importlib.import_module(f"{package}.{name}") for name in about["modules"]]
    base: Any = modules[0].AutoencoderPV

    class AutoencoderPV(base):  # type: ignore[misc]
        """A subclass of pvvae's model that copies its source code into every folder it saves."""

        @classmethod
        def _locate(cls, name: str | Path, **options: Any) -> tuple[Path, dict[str, Any]]:
            return _folder(name, options), {}

        def save_pretrained(self, save_directory: str | Path, *args: Any, **options: Any) -> None:
            self.register_to_config(auto_map=AUTO_MAP)
            super().save_pretrained(save_directory, *args, **options)
            out = Path(save_directory)
            if options.get("is_main_process", True) and not out.samefile(folder):
                shutil.copytree(folder / CODE, out / CODE, dirs_exist_ok=True)
                for name in (f"{ENTRY}.py", "requirements.txt"):
                    shutil.copyfile(folder / name, out / name)

    return AutoencoderPV
