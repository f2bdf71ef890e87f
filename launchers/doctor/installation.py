"""The installed versions of Python and its packages, and the weight files of metrics and losses."""

import importlib.metadata
import platform
import re
import shutil
import sys
import sysconfig
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from arch.offline import is_offline
from launchers.doctor.findings import Finding, Wanted, register_check
from pvvae.config.reading import file_digest
from pvvae.metrics import weight_catalog
from pvvae.metrics.weight_catalog import WeightFile

LOCKS = (
    "locks/requirements.lock",
    "locks/requirements-torch.lock",
    "locks/requirements-source.lock",
)
ROOT = Path(__file__).parents[2]
OPTIONAL = ("flash-attn", "xformers", "diffusers", "onnx", "onnxscript", "polars", "trackio")
"""Packages of setup.py's extras that runs can use."""
COMPILERS = ("c++", "g++", "clang++")
"""The names under which torch looks for a C++ compiler."""


@register_check("python")
def python(wanted: Wanted) -> Iterator[Finding]:
    """Name the Python, and check the compiler and headers that ``engine.compile`` needs."""
    yield Finding(name="python", found=f"{platform.python_version()} in {sys.prefix}")
    compiler = next(filter(None, map(shutil.which, COMPILERS)), None)
    missing = False if wanted.needs("compiler") else None
    yield Finding(
        name="compiler",
        found=compiler or "no C++ compiler",
        right=True if compiler else missing,
        advice=""
        if compiler
        else "install g++, or load the cluster's module: engine.compile builds at first use",
    )
    yield headers(Path(sysconfig.get_path("include", "posix_prefix")), missing=missing)


def headers(folder: Path, *, missing: bool | None) -> Finding:
    """Whether Python.h is in the folder where Triton looks; ``missing`` is the verdict if not."""
    if (folder / "Python.h").is_file():
        return Finding(name="Python.h", found=f"in {folder}")
    package = "python{}.{}".format(*sys.version_info[:2])
    return Finding(
        name="Python.h",
        found=f"not in {folder}, so engine.compile fails and tune=true does without it",
        right=missing,
        advice=f"install {package}-dev (on Red Hat, {package}-devel) on the GPU nodes, or set up "
        "with a Python that has its headers, such as conda's: make setup PYTHON=PATH",
    )


@register_check("versions")
def versions(wanted: Wanted) -> Iterator[Finding]:
    """Check the installed package versions against the bounds in setup.py and the lock files."""
    lock: dict[str, str] = {}
    for path in (ROOT / name for name in LOCKS):
        lock |= read_lock(path.read_text()) if path.is_file() else {}
    installed = _installed()
    yield from compare(_required(), lock, installed=installed)
    yield from unmet({name: _required(name) for name in OPTIONAL if name in installed}, installed)


def compare(
    required: list[Requirement], lock: Mapping[str, str], *, installed: Mapping[str, str]
) -> Iterator[Finding]:
    """Report packages that are missing, out of bounds, or not at their locked version.

    Args:
        required: packages without which nothing runs, with bounds.
        lock: versions that were tested together, by normal name.
        installed: versions that are here, by normal name.
    """
    wrong = 0
    for each in required:
        here = installed.get(canonicalize_name(each.name))
        if here is None or not each.specifier.contains(here, prereleases=True):
            wrong += 1
            tested = lock.get(canonicalize_name(each.name))
            exact = f"{each.name}=={tested}" if tested else str(each)
            yield Finding(
                name=each.name,
                found=here or "not installed",
                right=False,
                advice=f"needs {each}: pip install '{exact}'",
            )
    names = sorted({canonicalize_name(each.name) for each in required})
    others = [n for n in names if n in lock and n in installed and _differ(lock[n], installed[n])]
    told = ", ".join(f"{name} {installed[name]} (tested {lock[name]})" for name in others)
    if not wrong and not lock:
        found = f"all {len(names)} packages within bounds; no lock file here to compare with"
        yield Finding(name="versions", found=found)
    elif not wrong:
        yield Finding(
            name="versions",
            found=told or f"all {len(names)} packages as tested together",
            right=None if told else True,
            advice="within bounds, untested together; locks/requirements*.lock have what was"
            if told
            else "",
        )


def unmet(
    needs: Mapping[str, Sequence[Requirement]], installed: Mapping[str, str]
) -> Iterator[Finding]:
    """A line for each optional package that was built for other versions than those here.

    Args:
        needs: what each of them requires, by normal name.
        installed: versions that are here, by normal name.
    """
    for name, required in needs.items():
        here = {each: installed.get(canonicalize_name(each.name)) for each in required}
        others = [
            f"wants {each}, here is {version}"
            for each, version in here.items()
            if version is not None and not each.specifier.contains(version, prereleases=True)
        ]
        if others:
            yield Finding(
                name=name,
                found="; ".join(others),
                right=False,
                advice=f"install a {name} that was built for these versions, or remove it",
            )


def read_lock(text: str) -> dict[str, str]:
    """Parse lock file lines like ``torch==2.16.0  # note`` into versions by normalized name."""
    found = re.findall(r"^([\w.-]+)==([^\s#;]+)", text, flags=re.MULTILINE)
    return {canonicalize_name(name): version for name, version in found}


def _differ(tested: str, here: str) -> bool:
    """Whether versions differ, local labels such as +cu128 apart."""
    return Version(tested).public != Version(here).public


def _required(package: str = "pvvae") -> list[Requirement]:
    """A package's dependencies without its extras; empty if it is not installed."""
    try:
        lines = importlib.metadata.requires(package) or []
    except importlib.metadata.PackageNotFoundError:
        return []
    all_of_them = map(Requirement, lines)
    return [
        each for each in all_of_them if each.marker is None or each.marker.evaluate({"extra": ""})
    ]


def _installed() -> dict[str, str]:
    here = importlib.metadata.distributions()
    return {canonicalize_name(d.metadata["Name"]): d.version for d in here if d.metadata["Name"]}


@register_check("weights")
def weights(wanted: Wanted) -> Iterator[Finding]:
    """Check that the weight files of metrics and losses are present, with the right checksum."""
    for source in weight_catalog.ALL:
        if wanted.weights is not None and source.name not in wanted.weights:
            continue
        path = source.find()
        name = f"weights: {source.name}"
        copied = isinstance(source, WeightFile) and source.copy.is_file()
        if path is None and not copied and isinstance(source, WeightFile):
            if local := source.local_files():
                yield Finding(name=name, found=f"{local[0]}, verified on first use", right=None)
                continue
            if source.releases and not is_offline():
                advice = "for nodes without internet, run `pvvae weights --fetch` first"
                yield Finding(name=name, found="downloaded on first use", right=None, advice=advice)
                continue
        if path is None:
            yield Finding(
                name=name,
                found="a converted copy" if copied else "missing",
                right=True if copied else (False if wanted.weights is not None else None),
                advice="" if copied else f"for {source.purpose}: {source.command}",
            )
            continue
        digest = file_digest(path)
        right = source.sha256 in (None, digest)
        yield Finding(
            name=name,
            found=f"{path}" if right else f"{path}: sha256 is {digest}, should be {source.sha256}",
            right=right,
            advice="" if right else f"install it anew: {source.command} --force-reinstall",
        )
