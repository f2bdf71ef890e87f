"""``python -m tests.fake_gpu flash4|flash2 PYTEST_ARGUMENTS``: pytest on the pretended device.

The first word chooses the attention packages: flash-attn 4, or flash-attn 2 and xformers.
"""

import os
import sys
import tempfile
from pathlib import Path
from subprocess import call

ROOT = Path(__file__).resolve().parents[2]
INSTALLED = ROOT / ".fake-gpu"
PYTEST = (
    "import site, sys, pytest; "
    "site.addsitedir(sys.argv[1]); "  # NVIDIA's compiler is found through a .pth file
    "sys.exit(pytest.main(sys.argv[2:]))"
)


def main(kernels, *arguments):
    with tempfile.TemporaryDirectory() as cache:  # a cached kernel would not be built again
        environment = os.environ | {
            "LD_PRELOAD": str(INSTALLED / "libcuda.so.1"),
            "PYTHONPATH": str(INSTALLED / kernels),
            "FLASH_ATTENTION_ARCH": "sm_90",
            "FLASH_ATTENTION_NUM_SMS": "132",
            "CUTE_DSL_ARCH": "sm_90a",
            "CUTE_DSL_CACHE_DIR": f"{cache}/cute",
            "TRITON_CACHE_DIR": f"{cache}/triton",
            "TORCHINDUCTOR_CACHE_DIR": f"{cache}/inductor",
            "TORCHINDUCTOR_COMPILE_THREADS": "1",
            "DS_ACCELERATOR": "cpu",
            "PVVAE_OFFLINE": "1",
        }
        environment.pop("CUDA_VISIBLE_DEVICES", None)
        options = "--noconftest", "-p", "tests.fake_gpu.device", "--disable-warnings"
        options += ("--timeout=900",)  # compiling takes minutes when other tests share the cores
        command = [sys.executable, "-c", PYTEST, INSTALLED / kernels, *options, *arguments]
        return call(command, env=environment, cwd=ROOT)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
