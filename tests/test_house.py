"""The rules of the source tree and of the tests that import-linter cannot check."""

import ast
import re
from collections import Counter
from functools import cache
from pathlib import Path

from tests.support.processes import ROOT

APART = {
    r"^from tests\.\S*test_\w+ import": "what tests share lies in a file of its own",
    r"\.setattr\(\s*f?\"": "a module is imported and patched, so that renaming it is seen",
}
"""What no test file has, and why."""
FOR_USERS = {
    "_conv_forward": "torch calls it",
    "_report_progress": "DeepSpeed calls it",
    "decode_packed": "the way back from `ViT.encode_packed`",
    "do_GET": "http.server calls it",
    "do_HEAD": "http.server calls it",
    "encode_each": "docs/api.md: for backbones that are not causal",
    "endpoint_errors": "docs/analysis.md: probes of one's own",
    "persistent_load": "pickle calls it",
    "first_queries": "docs/analysis.md: probes of one's own",
    "handle_error": "socketserver calls it",
    "log_message": "http.server calls it",
    "sample_dropped": "docs/api.md: public since the first release",
    "status_printer": "tqdm calls it",
    "strided_queries": "docs/analysis.md: probes of one's own",
    "tracking_means": "docs/analysis.md: probes of one's own",
    "visit_Import": "ast calls it",
    "visit_ImportFrom": "ast calls it",
}
"""Names that no source of ours mentions again, and who uses them."""
OFFERED = ("pvvae/autoencoder", "pvvae/diffusers", "pvvae/runs.py")
"""Where everything is for those who use the project: methods of autoencoders of diffusers."""


@cache
def sources() -> dict[Path, ast.Module]:
    """Every source file but the tests, parsed, by its path in the repository."""
    folders = ("arch", "launchers", "pvvae", "stages", "tools")
    paths = [path for folder in folders for path in sorted((ROOT / folder).rglob("*.py"))]
    return {path.relative_to(ROOT): ast.parse(path.read_text()) for path in paths}


def test_nothing_is_there_for_tests_alone() -> None:
    """A name that is defined and never mentioned again, but for classes that a registry holds."""
    mentioned: Counter[str] = Counter()
    defined = set()
    for path, tree in sources().items():
        for node in ast.walk(tree):
            match node:
                case ast.Expr(value=ast.Constant(value=str() as text)) if text:
                    node.value.value = ""  # a docstring mentions, and does not use
                case ast.FunctionDef(name=name) | ast.ClassDef(name=name):
                    registered = any("register" in ast.unparse(d) for d in node.decorator_list)
                    offered = str(path).startswith(OFFERED)
                    if not (registered or offered or name.startswith("__")):
                        defined.add(name)
        mentioned.update(re.findall(r"\w+", ast.unparse(tree)))
    assert {name for name in defined if mentioned[name] == 1} == set(FOR_USERS)


NAME_STAGES = {
    "pvvae/stored/interfaces.py": "runs of earlier releases",
    "pvvae/stored/runs.py": "runs of earlier releases",
    "pvvae/stored/steps.py": "runs of earlier releases",
    "pvvae/data/latents/clip_timing.py": "runs of earlier releases",
    "pvvae/stored/hashes.py": "addresses of earlier releases",
    "pvvae/plan/trials/real_steps.py": "benchmarks against earlier releases",
}
"""The files below the stages that may know one by its name, and why."""


def test_the_code_that_runs_and_reads_stages_knows_none_by_its_name() -> None:
    """The name latte is also a key and a network, so it only counts if compared with a stage."""
    names = {path.stem for path in sources() if path.parts[0] == "stages"}
    names -= {"__init__", "__main__", "program", "latte"}
    names |= {"evaluate_", "measure_", "show_"}
    found = set()
    for path, tree in sources().items():
        if str(path).startswith(
            ("pvvae/", "launchers/jobs/", "launchers/slurm/", "launchers/pipelines/")
        ):
            for node in ast.walk(tree):
                is_name = isinstance(node, ast.Constant) and node.value in names
                text = ast.unparse(node) if isinstance(node, ast.Compare) else ""
                if is_name or ("'latte'" in text and re.search(r"stage|kind", text)):
                    found.add(str(path))
    assert found == set(NAME_STAGES)


def test_test_files_share_nothing_and_patch_modules() -> None:
    files = {path: path.read_text() for path in sorted((ROOT / "tests").rglob("*.py"))}
    for pattern, why in APART.items():
        found = [path for path, text in files.items() if re.search(pattern, text, re.MULTILINE)]
        assert found == [], why


PACKAGES = [
    path.parent
    for top in ("arch", "launchers", "pvvae", "stages")
    for path in sorted((ROOT / top).rglob("__init__.py"))
]


def test_every_package_has_an_overview_that_names_only_files_that_exist() -> None:
    files = [str(path) for package in PACKAGES for path in package.glob("*.py")]
    for package in PACKAGES:
        overview = ast.get_docstring(ast.parse((package / "__init__.py").read_text())) or ""
        assert "\n\n" in overview, package
        for name in re.findall(r"``(?:\.\./)*([\w/]+\.py)``", overview):
            assert any(file.endswith(f"/{name}") for file in files), (package, name)
