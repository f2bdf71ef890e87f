"""A VAE's folder with a copy of our source, for those who have diffusers but not pvvae.

The copy has the modules that ``AutoencoderPV`` and the network import. Only the names of the
packages change, so that it cannot clash with a module of the user's or with an installed pvvae.
The user's own modules are copied as they are, and ``arch/plugins.py`` renames their imports.
"""

import ast
import hashlib
import re
import shutil
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib.metadata import packages_distributions
from importlib.util import decode_source
from pathlib import Path

from arch.interface import frozen_in
from arch.plugins import Copy
from pvvae import __version__
from pvvae.arch_edits import name_in_arch, source_in_arch
from pvvae.autoencoder.autoencoder import Autoencoder
from pvvae.config.reading import read_object
from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from pvvae.packages import HOME
from pvvae.pretrained.exported_code import write_code
from pvvae.pretrained.vae_folder import frozen_encoder_note
from pvvae.pretrained.weight_files import CONFIG
from pvvae.run.code import classes_of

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

`trust_remote_code=True` runs `modeling_pvvae.py` and the files in `code` and, for a network of your
own, in `code_copy`. A pipeline that you save with this VAE needs that argument too. The methods
that open runs, videos or latent files need pvvae itself.
"""


def write_standalone(vae: Autoencoder, folder: Path) -> None:
    """Write what ``save_pretrained`` does, with the code, its requirements and a README.

    Raises:
        ConfigError: if a file in ``arch`` imports in a way that cannot be renamed.
    """
    defining = dict.fromkeys(one.__module__ for one in classes_of(vae.config.backbone))
    roots = [MODEL, *(one for one in defining if one.partition(".")[0] in OURS)]
    vae.save_pretrained(folder)
    copy = write_code(folder, vae.config.backbone, any_file=True)
    own, needs = _imported_by(copy) if copy else ([], set[str]())
    sources, needs = _closure([*roots, *own], needs)
    needs |= {"transformers"} if list(frozen_in(vae)) else set()
    known = {**packages_distributions(), "diffusers": [DIFFUSERS]}
    content = [sorted(sources.items()), copy and copy.files]
    package = f"pvvae_{hashlib.sha256(repr(content).encode()).hexdigest()[:8]}"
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
        folder / "requirements.txt",
        "".join(f"{known.get(name, [name])[0]}\n" for name in sorted(needs)),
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


def _imported_by(copy: Copy) -> tuple[list[str], set[str]]:
    """Our modules that the user's code imports, and the libraries that it always needs."""
    found: list[tuple[str, bool]] = []
    for name in copy.files:
        with suppress(SyntaxError, ValueError):  # a data file, or a script that is never imported
            found += _imports((copy.folder / name).read_bytes()) if name.endswith(".py") else []
    ours = [name for name, _ in found if name.partition(".")[0] in OURS]
    return ours, {name.partition(".")[0] for name, at_top in found if at_top} & {*copy.libraries}


def _closure(roots: Iterable[str], needs: set[str]) -> tuple[dict[str, str], set[str]]:
    """The source of ``roots`` and our modules they import, by path, and the packages they need."""
    sources: dict[str, str] = {}
    needs, waiting = set(needs), list(roots)
    for name in waiting:
        file = _file_of(name)
        path = name.replace(".", "/") + ("/__init__.py" if file.stem == "__init__" else ".py")
        if path in sources or not file.is_file():  # the name is that of a function or a class
            continue
        source = source_in_arch(file) if name_in_arch(file) else file.read_bytes()
        sources[path] = REPLACED[name] if name in REPLACED else decode_source(source or b"")
        waiting += filter(None, [name.rpartition(".")[0]])
        if plain := re.search(r"(?m)^ *import ((?:arch|pvvae)\b\S*)", sources[path]):
            raise ConfigError(f"{file}: write `from {plain[1]} import ...` to export this file")
        for imported, at_top in _imports(sources[path]):
            package = imported.partition(".")[0]
            # A network may import a kernel when it runs. In pvvae, such imports serve other tasks.
            if package in OURS and (at_top or not name.startswith("pvvae")):
                waiting.append(imported)
            elif package not in (*OURS, *sys.stdlib_module_names) and at_top:
                needs.add(package)
    return sources, needs


def _imports(source: str | bytes) -> Iterator[tuple[str, bool]]:
    """Each name that may be an imported module, and whether it is imported unconditionally."""
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.ImportFrom) and not node.level:
            names = [str(node.module), *(f"{node.module}.{one.name}" for one in node.names)]
        elif isinstance(node, ast.Import):
            names = [one.name for one in node.names]
        else:
            continue
        yield from ((name, node in tree.body) for name in names)


def _file_of(module: str) -> Path:
    path = HOME.resolve().joinpath(*module.split("."))
    return path / "__init__.py" if path.is_dir() else path.with_suffix(".py")
