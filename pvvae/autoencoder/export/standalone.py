"""A VAE's folder with a copy of our source, for those who have diffusers but not pvvae.

The copy has the modules that ``AutoencoderPV`` and the network import. Only the names of the
packages change, so that it cannot clash with a module of the user's or with an installed pvvae.
"""

import ast
import dataclasses
import hashlib
import inspect
import re
import shutil
import sys
from collections.abc import Iterator, Mapping
from importlib.metadata import packages_distributions
from importlib.util import decode_source
from pathlib import Path

from arch.interface import frozen_in
from pvvae import __version__
from pvvae.autoencoder.autoencoder import Autoencoder
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.packages import HOME
from pvvae.pretrained.vae_folder import frozen_encoder_note
from pvvae.pretrained.weight_files import CONFIG

ENTRY = Path(__file__).with_name("modeling_pvvae.py")
"""It is copied without being imported, since exporting needs no diffusers."""
OURS = ("arch", "pvvae")
MODEL = "pvvae.diffusers.autoencoder_pv"
DIFFUSERS = "diffusers>=0.42"
"""The release that the export is tested with. Much older ones cannot load a model's own code."""
REPLACED = {"pvvae": f'__version__ = "{__version__}"\n', "pvvae.diffusers": ""}
"""The packages whose own ``__init__.py`` would change the import system or diffusers itself."""
MODULE_NAME = re.compile(
    r'(?m)(^ *from |family_in\(")(?=(?:arch|pvvae)\b)|(")(?=arch\.\w*"|pvvae\.")'
)
"""What precedes the name of one of our modules, in an import or in the registry's strings."""
README = """\
# A predictive video VAE

This folder has the weights and the code of a PV-VAE, exported by pvvae {version}. It needs Python
3.14 or later and the packages in `requirements.txt`, but neither pvvae nor DeepSpeed.
Offline, name this folder and not its name on the hub, which diffusers always looks up.

```python
import torch
from diffusers import AutoModel

vae = AutoModel.from_pretrained("THIS_FOLDER", trust_remote_code=True)
x = torch.zeros(1, 3, {frames}, {height}, {width})  # RGB pixels (B, 3, T, H, W) in [-1, 1]
z = vae.encode(x).latent_dist.mode()
y = vae.decode(z).sample
```

T must be 1 plus a multiple of {time}, and H and W must be multiples of {space}. For larger frames,
call `vae.enable_tiling()`. To normalise latents, subtract `vae.config.latents_mean` from each
channel and divide it by `vae.config.latents_std`.

`trust_remote_code=True` runs `modeling_pvvae.py` and the files in `code`. A pipeline that
you save with this VAE needs that argument too. The methods that open runs, videos or latent files
need pvvae itself.
"""


def write_standalone(vae: Autoencoder, folder: Path) -> None:
    """Write what ``save_pretrained`` does, with the code, its requirements and a README.

    Raises:
        ConfigError: if a plugin imports something that the folder can neither carry nor list.
    """
    roots = {MODEL: _file_of(MODEL)} | _defining_files(vae)
    sources, needs = _closure(roots)
    needs |= {"transformers"} if list(frozen_in(vae)) else set()
    known = {**packages_distributions(), "diffusers": [DIFFUSERS]}
    if unknown := needs - known.keys():
        raise ConfigError(
            f"{vae.config.plugin}: imports {min(unknown)}, which is not an installed package; "
            "move that code into the plugin's file"
        )
    package = f"pvvae_{hashlib.sha256(repr(sorted(sources.items())).encode()).hexdigest()[:8]}"
    vae.save_pretrained(folder)
    code = folder / "code"
    if (code / "package.json").is_file():  # the registry would import an earlier export's networks
        shutil.rmtree(code)
    for path, source in {"__init__.py": "", **sources}.items():
        write_text(code / path, MODULE_NAME.sub(rf"\1\2{package}.", source))
    write_json(
        code / "package.json", {"name": package, "modules": [*roots], "needs": sorted(needs)}
    )
    write_text(folder / ENTRY.name, ENTRY.read_text(encoding="utf-8"))
    write_text(
        folder / "requirements.txt", "".join(f"{known[name][0]}\n" for name in sorted(needs))
    )
    time, space = vae.backbone.stride
    height, width = min(vae.config.trained_sizes, default=(4 * space, 4 * space))
    shape = {"frames": vae.config.trained_frames, "height": height, "width": width}
    readme = README.format(version=__version__, time=time, space=space, **shape)
    if note := frozen_encoder_note(vae.config.backbone):
        readme += f"\n{note}\n"
    write_text(folder / "README.md", readme)
    write_json(
        folder / CONFIG,
        read_object(folder / CONFIG) | {"auto_map": {"AutoModel": f"{ENTRY.stem}.AutoencoderPV"}},
    )


def _defining_files(vae: Autoencoder) -> dict[str, Path]:
    """The modules that register the parts of the network, which no import leads to."""
    found, configs = {}, [vae.config.backbone]
    for config in configs:
        configs += filter(dataclasses.is_dataclass, vars(config).values())  # type: ignore[arg-type]
        name, file = type(config).__module__, Path(inspect.getfile(type(config)))
        is_ours = name.partition(".")[0] in OURS
        found[name if is_ours else "plugin_" + re.sub(r"\W", "_", file.stem)] = file
    return found


def _closure(roots: Mapping[str, Path]) -> tuple[dict[str, str], set[str]]:
    """The source of ``roots`` and our modules they import, by path, and the packages they need."""
    sources: dict[str, str] = {}
    needs, waiting = set(), list(roots)
    for name in waiting:
        file = roots.get(name) or _file_of(name)
        path = name.replace(".", "/") + ("/__init__.py" if file.stem == "__init__" else ".py")
        if path in sources or not file.is_file():  # the name is that of a function or a class
            continue
        sources[path] = REPLACED[name] if name in REPLACED else decode_source(file.read_bytes())
        waiting += filter(None, [name.rpartition(".")[0]])
        for imported, at_top in _imports(sources[path], file):
            package = imported.partition(".")[0]
            # A network may import a kernel when it runs. In pvvae, such imports serve other tasks.
            if package in OURS and (at_top or not name.startswith("pvvae")):
                waiting.append(imported)
            elif package not in (*OURS, *sys.stdlib_module_names) and at_top:
                needs.add(package)
    return sources, needs


def _imports(source: str, file: Path) -> Iterator[tuple[str, bool]]:
    """Each name that may be an imported module, and whether it is imported unconditionally."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom):
            names = [str(node.module), *(f"{node.module}.{one.name}" for one in node.names)]
        elif isinstance(node, ast.Import):
            names = [one.name for one in node.names]
            if own := [name for name in names if name.partition(".")[0] in OURS]:
                raise ConfigError(f"{file}: write `from {own[0]} import ...` to export this file")
        else:
            continue
        yield from ((name, node in tree.body) for name in names)


def _file_of(module: str) -> Path:
    path = HOME.joinpath(*module.split("."))
    return path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
