#!/usr/bin/env bash
# Installs the locked attention kernels into .fake-gpu, and builds the pretended driver. flash-attn 2
# and 4 overwrite each other's files, so each lock file has a folder of its own.
set -euo pipefail
cd "$(dirname "$0")/../.."
if [ "$(uname -sm)" != "Linux x86_64" ] || ! command -v gcc >/dev/null; then
    echo "make fake-gpu: needs Linux on x86-64, and gcc" >&2
    exit 2
fi
packages=$(echo .venv/lib/python3*/site-packages)
if [ ! -d "$packages/nvidia/cu13" ] || [[ $packages != */python$(<.python-version)/* ]]; then
    echo "make fake-gpu: needs Python $(<.python-version) and the default build of torch; run \`UV_TORCH_BACKEND= make setup\`" >&2
    exit 2
fi
# uv reads none of pip's settings.
index=$(.venv/bin/python -m pip config list | sed -n "s/^[^.]*\.index-url='\(.*\)'\$/\1/p" | head -1)
if [ -n "$index" ]; then export UV_DEFAULT_INDEX=${UV_DEFAULT_INDEX:-$index}; fi
export UV_HTTP_TIMEOUT=${UV_HTTP_TIMEOUT:-300}
export FLASH_ATTENTION_SKIP_CUDA_BUILD=TRUE FLASH_ATTENTION_FORCE_BUILD=TRUE

install() {
    rm -rf ".fake-gpu/$1"
    .venv/bin/uv pip install -q --python .venv/bin/python --no-deps --no-build-isolation \
        --target ".fake-gpu/$1" -r "tests/fake_gpu/$1.lock"
}
for name in flash4 flash2; do
    # The copy of the lock file comes last, so an interrupted installation is repeated.
    cmp -s "tests/fake_gpu/$name.lock" ".fake-gpu/$name/lock" && continue
    echo "Installing tests/fake_gpu/$name.lock ..."
    install "$name" || install "$name" # what was downloaded stays in uv's cache
    cp "tests/fake_gpu/$name.lock" ".fake-gpu/$name/lock"
done
gcc -shared -fPIC -Wl,-soname,libcuda.so.1 -o .fake-gpu/libcuda.so.1 tests/fake_gpu/driver.c \
    -I "$packages/nvidia/cu13/include" -I "$packages/triton/backends/nvidia/include"
