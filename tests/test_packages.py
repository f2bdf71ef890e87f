"""``arch``, ``stages`` and ``configs`` are names on the package index too: ours are imported."""

import importlib
import importlib.util
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

import pytest

from launchers import cli
from launchers.commands.training.configs import runnable_configs
from launchers.pipelines.pipeline import read_pipeline
from pvvae import __version__
from pvvae.data.video.video import write_video
from pvvae.run.folder import read_metrics
from tests.launchers.squares import moving_squares
from tests.support.processes import ROOT
from tests.support.small_box import small_box


@pytest.mark.parametrize("name", ["arch", "pvvae", "stages", "launchers"])
def test_the_package_that_is_imported_is_this_repository_s(name: str) -> None:
    assert importlib.import_module(name).__file__ == str(ROOT / name / "__init__.py")


def test_configs_is_no_package() -> None:
    assert not list((ROOT / "configs").rglob("*.py"))


@pytest.fixture(scope="module")
def elsewhere(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with an environment ``fresh``, in which a wheel of the source archive is installed.

    What the project depends on comes from this environment; the project itself does not.
    """
    folder = tmp_path_factory.mktemp("elsewhere")
    archive = "import os, sys; from setuptools.build_meta import build_sdist; "
    archive += f"os.chdir({str(ROOT)!r}); print(build_sdist(sys.argv[1]))"
    name = give(folder, sys.executable, "-c", archive, folder).splitlines()[-1]
    pip = (sys.executable, "-m", "pip", "--disable-pip-version-check")
    give(folder, *pip, "wheel", "--no-deps", "--no-build-isolation", "-w", "wheels", name)
    (wheel,) = (folder / "wheels").glob("pvvae-*.whl")
    give(folder, sys.executable, "-m", "venv", "--without-pip", "fresh")
    give(folder, *pip, "--python", "fresh/bin/python", "install", "--no-deps", wheel)
    (packages,) = (folder / "fresh/lib").glob("python*/site-packages")
    # A path that such a file adds is searched last, and its own files of this kind are not read.
    (packages / "dependencies.pth").write_text(sysconfig.get_path("purelib"))
    return folder


def give(folder: Path, *words: str | Path) -> str:
    """What a command that ends well prints, given in ``folder``."""
    done = subprocess.run(words, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.mark.matrix
@pytest.mark.timeout(900)
def test_the_installed_package_is_imported_and_has_the_configs(elsewhere: Path) -> None:
    python, pvvae = "fresh/bin/python", "fresh/bin/pvvae"
    where = give(elsewhere, python, "-c", "import launchers, pvvae; print(launchers.__file__)")
    assert where.startswith(str(elsewhere / "fresh"))
    shipped = [str(path.relative_to(ROOT)) for path in runnable_configs()]
    listed = [line.split()[0] for line in give(elsewhere, pvvae, "configs").splitlines() if line]
    assert sorted(listed) == sorted(shipped)


@pytest.mark.matrix
def test_the_wheel_has_every_file_of_the_configs_and_the_packages(elsewhere):
    (packages,) = (elsewhere / "fresh/lib").glob("python*/site-packages")
    folders = ("arch", "configs", "launchers", "pvvae", "stages")
    for name in set(give(ROOT, "git", "ls-files", *folders).splitlines()) - {"configs/README.md"}:
        copy = packages / ("launchers" if name.startswith("configs/") else "") / name
        assert copy.read_bytes() == (ROOT / name).read_bytes()


@pytest.mark.matrix
def test_the_installed_package_shows_the_demonstration(elsewhere: Path) -> None:
    box = small_box(elsewhere / "box")
    give(elsewhere, "fresh/bin/pvvae", "demo", "--box", box, "--out", "page", "--no-open")
    assert "<video" in (elsewhere / "page/index.html").read_text()


@pytest.mark.matrix
def test_what_the_demonstration_suggests_runs_where_there_is_no_project(elsewhere: Path) -> None:
    (elsewhere / "VIDEOS").mkdir()
    for i in range(3):
        write_video(elsewhere / f"VIDEOS/{i}.mp4", moving_squares(17 + i, 256, 320), fps=30)
    fewer = {
        "vae.yaml": [
            "steps=1",
            "data.buckets=[{frames: 17, height: 64, width: 64, batch: 1}]",
            "held_out={clips: 1, frames: 17, height: 64, width: 64}",
            *("--processes", "1"),
        ],
        "cpu.yaml": ["steps=1", "batch=2", "validation_clips=1", "denoiser.memory=8"],
        "samples.yaml": ["num=1", "sampler.steps=2"],
    }
    (line,) = cli.parse(["demo"]).then
    _, _, pipeline, videos = line.replace("DIR", "VIDEOS").split()
    for command in read_pipeline(ROOT / pipeline, [videos]).commands:
        words = [word.removeprefix(f"{ROOT}/") for word in command.words]
        give(elsewhere, "fresh/bin/pvvae", *words, *fewer.get(Path(words[1]).name, []))
    assert "nearest training clip" in (elsewhere / "report/lapped_cpu/index.html").read_text()


def namesakes(folder: Path) -> Path:
    """Fill ``folder`` with a user's modules that have the names of our packages."""
    for name in ("arch", "stages", "launchers"):
        (folder / f"{name}.py").write_text(f"raise SystemExit('the user\\'s {name}.py ran')")
    return folder


@pytest.mark.matrix
def test_the_wheel_trains_an_extended_config_beside_namesakes(elsewhere, shards, tmp_path):
    pvvae = elsewhere / "fresh/bin/pvvae"
    shutil.copytree(ROOT / "tests/releases/project", namesakes(tmp_path), dirs_exist_ok=True)
    shutil.copytree(shards, tmp_path / "data/clips")
    words = ["train", "vit.yaml", "steps=1", "objective={weight_lpips: 1, lpips_net: alex}"]
    give(tmp_path, "env", f"PYTHONPATH={tmp_path}", pvvae, *words)
    assert read_metrics(tmp_path / "runs/vit", "train")[0]["lpips"] > 0
    assert give(tmp_path, pvvae, "--version") == f"pvvae {__version__}\n"
    script = Path(give(tmp_path, pvvae, "configs", "--sbatch").strip())
    assert script.is_relative_to(elsewhere) and "#SBATCH" in script.read_text()


@pytest.mark.matrix
def test_the_wheel_tells_its_configs_from_a_users_file_among_them(elsewhere):
    (folder,) = (elsewhere / "fresh/lib").glob("python*/site-packages/launchers/configs")
    (folder / "sizes/lab.yaml").write_text("extends: mini.yaml")
    code = "import sys, pathlib; from pvvae.config.sources import shipped_name; "
    code += "print(*(shipped_name(pathlib.Path(one)) for one in sys.argv[1:]))"
    files = folder / "sizes/mini.yaml", folder / "sizes/lab.yaml"
    names = give(elsewhere, "fresh/bin/python", "-c", code, *files)
    files[1].unlink()
    assert names.split() == ["configs/sizes/mini.yaml", "None"]


@pytest.mark.matrix
def test_the_wheel_names_a_clash_with_the_arch_of_pypi(elsewhere):
    (packages,) = (elsewhere / "fresh/lib").glob("python*/site-packages")
    (packages / "arch-8.0.0.dist-info").mkdir()
    done = subprocess.run([elsewhere / "fresh/bin/pvvae", "demo"], capture_output=True, text=True)
    (packages / "arch-8.0.0.dist-info").rmdir()
    (line,) = done.stderr.splitlines()
    assert done.returncode == 2 and "the PyPI package 'arch' and pvvae both install" in line


def test_our_processes_ignore_namesakes(tmp_path):
    line = [sys.executable, "-m", "pvvae.launch", "--local_rank=0", "stages", "--help"]
    assert "usage: stages" in give(namesakes(tmp_path), *line)
    (tmp_path / "stages.py").unlink()
    assert "usage: stages" in give(tmp_path, sys.executable, "-m", "stages", "--help")


def test_the_python_api_names_a_user_s_arch(tmp_path):
    line = [sys.executable, "-c", "import pvvae.autoencoder"]
    done = subprocess.run(line, cwd=namesakes(tmp_path), capture_output=True, text=True)
    last = done.stderr.splitlines()[-1]
    assert last.startswith(f"ImportError: {tmp_path}/arch.py: hides the package 'arch'")


def test_the_launcher_of_one_process_imports_no_torch(tmp_path):
    code = (
        "import sys; from launchers import cli; from launchers.jobs import single; "
        "single.run_command = lambda line: 0; "
        "print(cli.main('train configs/lapped/cpu/cnn.yaml --processes 1'.split()), "
        "'torch' in sys.modules)"
    )
    assert give(tmp_path, sys.executable, "-c", code) == "0 False\n"
