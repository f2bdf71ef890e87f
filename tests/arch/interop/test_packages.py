import importlib
import subprocess
import sys

import pytest
import torch

from arch.interop.packages import import_torchvision


def test_torchvision_imports_whatever_torch_it_was_built_for():
    import_torchvision()
    import_torchvision()
    assert "torchvision.models" in sys.modules
    assert torch.ops.torchvision.nms


def fake_torchvision(folder, registrations):
    (folder / "torchvision").mkdir()
    (folder / "torchvision/__init__.py").write_text("from . import extension, _meta_registrations")
    (folder / "torchvision/extension.py").touch()
    (folder / "torchvision/_meta_registrations.py").write_text(registrations)


def test_a_users_own_import_works_after_ours_and_names_the_mismatch(tmp_path):
    fake_torchvision(tmp_path, "import torch\ntorch.library.register_fake('torchvision::nms', id)")
    program = (
        "try: import torchvision\n"
        "except RuntimeError as error: print(error)\n"
        "import arch.interop.packages, torchvision\n"
        "print(torchvision.extension.__name__)"
    )
    line = [sys.executable, "-c", program]
    done = subprocess.run(line, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "operator torchvision::nms does not exist\ntorchvision.extension\n"
    assert f"not built for torch {torch.__version__}; reinstall both" in done.stderr


def test_another_failure_is_one_line_with_the_remedy(monkeypatch):
    def fail(name):
        raise RuntimeError("compiled with different CUDA major versions\nand more")

    monkeypatch.setattr(importlib, "import_module", fail)
    with pytest.raises(ImportError, match=r"reinstall both .*different CUDA major versions\)$"):
        import_torchvision()
